package query

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
)

// An audit record has the name that the secret had at the time. This file finds the records under a secret's former names.

// Moves tells a query which secrets have changed their names.
type Moves interface {
	// Follow reports whether the version with a share set has moved away from a name, and where it is now.
	Follow(dsv.Path, dsv.ShareSet) (_ MovedVersion, moved bool)
	// Into returns all moves of the secrets whose present names a filter selects.
	Into(dsv.AuditFilter) ([]Move, error)
}

// MovedVersion is a version under its last name. Each field is zero if it is not known.
type MovedVersion struct {
	Path    dsv.Path
	Version uint64
	State   string
}

// Move is one change of a secret's name.
type Move struct {
	From, Now    dsv.Path
	Since, Until int64 // when it had the name From, in microseconds
	Copies       []Copy
}

// Copy is one version on both sides of a Move, and the caller who has copied it.
type Copy struct {
	By       string
	From, To dsv.ShareSet
}

// Selects reports whether a filter matches the records of a secret's name.
func Selects(f dsv.AuditFilter, path dsv.Path) bool {
	if f.Key != "" {
		return path.NS.String() == f.Namespace && path.Key.String() == f.Key
	}
	return !path.NS.IsZero() && dsv.LiesUnder(path.NS.String(), f.Namespace)
}

// movesInto returns the moves that can have records for a filter. Those from a name outside the scope are hidden.
func (q *Query) movesInto(f dsv.AuditFilter) (shown, hidden []Move, _ error) {
	if q.cfg.Moves == nil {
		return nil, nil, nil
	}
	all, err := q.cfg.Moves.Into(f)
	oldest := max(q.periodOf(f).from, time.Now().Add(-q.cfg.Keep).UnixMicro())
	for _, m := range all {
		switch {
		case !q.cfg.Scope.HasSecret(m.Now):
		case q.cfg.Scope.HasSecret(m.From) && m.Until+maxSkew >= audit.MinuteOf(oldest):
			shown = append(shown, m)
		case m.Until > oldest:
			hidden = append(hidden, m)
		}
	}
	return shown, hidden, err
}

// withHidden adds a gap to a coverage, up to the last of the hidden moves, because the caller does not get the records
// from before them.
func withHidden(c dsv.AuditCoverage, hidden []Move) dsv.AuditCoverage {
	if len(hidden) == 0 {
		return c
	}
	until := timeOf(slices.Max(lists.Map(hidden, func(m Move) int64 { return m.Until })))
	c.Gaps = append(c.Gaps, dsv.AuditGap{Kind: dsv.AuditMoved, Until: until})
	c.Complete = false
	c.ReadsComplete = false
	for _, since := range []*dsv.Time{&c.CompleteSince, &c.ReadsCompleteSince} {
		if !since.IsZero() && since.Before(until.Time) {
			*since = until
		}
	}
	return c
}

// eventFilters returns the filters for the events of f. For one secret, they also match each former name, for the time
// that the secret had it.
func (q *Query) eventFilters(f dsv.AuditFilter) (filters []*auditpb.Filter, hidden []Move, _ error) {
	filters = append(filters, encodeFilter(f))
	if f.Key == "" {
		return filters, nil, nil
	}
	moves, hidden, err := q.movesInto(f)
	for _, m := range moves {
		former := encodeFilter(f)
		former.Namespace = m.From.NS.String()
		former.Key = m.From.Key.String()
		former.Since = max(former.Since, m.Since-maxSkew)
		former.Until = min(q.periodOf(f).until, m.Until+maxSkew)
		filters = append(filters, former)
	}
	return filters, hidden, err
}

// followMove gives a read of a moved version the name, number and state that its value has now. A name outside the scope
// stays hidden, and the state is then unknown.
func (q *Query) followMove(u *readRow) {
	hasItsName := u.Version != 0 && u.State != ""
	if u.set.IsZero() || u.path.NS.IsZero() || hasItsName || q.cfg.Moves == nil {
		return
	}
	switch now, moved := q.cfg.Moves.Follow(u.path, u.set); {
	case !moved:
	case now.Path.NS.IsZero() || !q.cfg.Scope.HasSecret(now.Path):
		u.State = ""
	default:
		u.now = now.Path
		u.MovedTo = now.Path.String()
		u.Version = now.Version
		u.State = now.State
	}
}

// usesUnder returns the reads of some names by caller, with the summed records of their namespaces. It queries once for
// each namespace.
func (q *Query) usesUnder(ctx context.Context, f dsv.AuditFilter, names map[dsv.Path]bool) (all []readRow, _ error) {
	keys := map[string][]string{}
	for name := range names {
		keys[name.NS.String()] = append(keys[name.NS.String()], name.Key.String())
	}
	for _, ns := range slices.Sorted(maps.Keys(keys)) {
		f.Namespace = ns
		f.Key = ""
		if len(keys[ns]) == 1 {
			f.Key = keys[ns][0]
		}
		found, err := q.uses(ctx, f, dsv.AuditByCaller)
		if err != nil {
			return nil, err
		}
		all = append(all, lists.FilterMap(found, func(u readRow) (readRow, bool) { return u, u.Namespace == ns && (u.Summed || names[u.path]) })...)
		if len(all) > maxSubjects {
			return nil, errTooManyReads
		}
	}
	return all, nil
}

// withFormerReaders adds to the rows by caller the reads that moved secrets had under names outside the filter.
func (q *Query) withFormerReaders(ctx context.Context, f dsv.AuditFilter, uses []readRow, moves []Move) ([]readRow, error) {
	names := map[dsv.Path]bool{}
	for _, m := range moves {
		if !Selects(f, m.From) {
			names[m.From] = true
		}
	}
	former, err := q.usesUnder(ctx, f, names)
	for _, u := range former {
		if Selects(f, u.now) || u.Summed && u.Namespace != f.Namespace {
			uses = append(uses, u)
		}
	}
	return uses, err
}

// underCurrentNames changes the rows by secret so that a moved secret has the reads of all its names, except those that
// the moves themselves made.
func (q *Query) underCurrentNames(ctx context.Context, f dsv.AuditFilter, uses []readRow, moves []Move) ([]readRow, error) {
	names := map[dsv.Path]bool{}
	for _, m := range moves {
		names[m.From] = true
		names[m.Now] = true
	}
	detailed, err := q.usesUnder(ctx, f, names)
	totals := map[dsv.Path]readRow{}
	forMoves := readsOf(moves)
	for _, u := range detailed {
		u.Count -= min(u.Count, forMoves[reader{u.Caller, u.set}])
		secrets := []dsv.Path{u.now}
		if u.Summed { // It may be of any secret that has left its namespace.
			secrets = lists.FilterMap(moves, func(m Move) (dsv.Path, bool) { return m.Now, m.From.NS.String() == u.Namespace })
		}
		for _, path := range secrets {
			if u.Count > 0 && Selects(f, path) {
				totals[path] = totals[path].plus(u, path)
			}
		}
	}
	uses = slices.DeleteFunc(uses, func(u readRow) bool { return names[u.path] })
	return slices.AppendSeq(uses, maps.Values(totals)), err
}

// reader is a caller who has read one version.
type reader struct {
	caller string
	set    dsv.ShareSet
}

// readsOf counts the reads that moves need. Each reads a version to copy it, and then on both sides to compare them.
// The further reads of a move that was repeated count as ordinary reads, which errs on the safe side.
func readsOf(moves []Move) map[reader]uint64 {
	reads := map[reader]uint64{}
	for _, m := range moves {
		for _, c := range m.Copies {
			reads[reader{c.By, c.From}] += 2
			reads[reader{c.By, c.To}]++
		}
	}
	return reads
}

// plus returns the total of a secret with one more row added.
func (total readRow) plus(u readRow, secret dsv.Path) readRow {
	total.Namespace = secret.NS.String()
	total.Key = secret.Key.String()
	if total.Count == 0 || u.First.Before(total.First.Time) {
		total.First = u.First
	}
	if u.Last.After(total.Last.Time) {
		total.Last = u.Last
	}
	if total.Mark != dsv.AuditUnreported {
		total.Mark = cmp.Or(u.Mark, total.Mark)
	}
	total.Count += u.Count
	return total
}
