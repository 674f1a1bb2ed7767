package gateway

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/history"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// HistoryReader answers queries about the past of a whole namespace, by the rules of package history. It reads no value.
type HistoryReader struct {
	partitions *replica.Partitions
	clock      *replica.LogClock

	secrets *Secrets
}

func newHistoryReader(cfg Config, secrets *Secrets) *HistoryReader {
	return &HistoryReader{
		partitions: cfg.Partitions,
		clock:      cfg.Clock,

		secrets: secrets,
	}
}

// NamespaceHistory returns one page of the changes to the keys on which the caller has the verbs list and history.
func (h *HistoryReader) NamespaceHistory(ctx context.Context, s *Session, ns dsv.Namespace, o dsv.HistoryOptions) (out dsv.NamespaceHistory, err error) {
	out.Namespace = ns.String()
	out.Position, err = h.scan(ctx, s, ns, o.Consistency, o.MinPosition, func(scan *historyScan) error {
		if !o.Since.IsZero() {
			if err := h.clock.CheckHistoryTime(scan.tx, scan.partition); err != nil {
				return err
			}
		}
		page := history.Page{Options: o}
		if err := scan.fillPage(&page); err != nil {
			return err
		}
		if err := scan.addInherits(&page); err != nil {
			return err
		}
		out.Entries, out.Next = page.Entries()
		for i, e := range out.Entries {
			if out.Entries[i].AuthorName, err = scan.cachedAuthorName(e.Author); err != nil {
				return err
			}
			if err := s.Charge(intervalBytes * len(e.Changes)); err != nil {
				return err
			}
		}
		return nil
	})
	return out, request.WithOp(err, "history", "")
}

// PlanRollback returns one page of the steps for the keys that the caller may list. It changes nothing.
func (h *HistoryReader) PlanRollback(ctx context.Context, s *Session, ns dsv.Namespace, o dsv.RollbackOptions) (dsv.RollbackPlan, error) {
	var out dsv.RollbackPlan
	position, err := h.scan(ctx, s, ns, o.Consistency, o.MinPosition, func(scan *historyScan) error {
		if err := h.clock.CheckHistoryTime(scan.tx, scan.partition); err != nil {
			return err
		}
		out = dsv.RollbackPlan{Namespace: ns.String(), At: dsv.Time{Time: o.At}, Steps: []dsv.RollbackStep{}}
		out.Partial = !scan.session.Can(OnNamespace(auth.List, ns))
		inherited, err := meta.EffectiveLimits(scan.tx, h.partitions.Count(), ns)
		if err != nil {
			return err
		}
		rollback := history.Rollback{At: o.At, Now: scan.now, Level: h.partitions.ConfigOf(scan.partition).Level}
		return scan.each(auth.List, o.After, func(path dsv.Path, row *metapb.SecretRow) (bool, error) {
			untouched, err := scan.untouched.Since(scan.tx, path, row, o.At.UnixMicro())
			if err != nil || untouched && scan.session.Can(OnSecret(auth.History, path)) {
				return true, err
			}
			secret, err := scan.secret(path, row, inherited, o.At)
			if err != nil {
				return false, err
			}
			step, differs := rollback.Step(secret)
			if !differs {
				return true, nil
			}
			if len(out.Steps) == dsv.MaxList {
				out.Next = out.Steps[dsv.MaxList-1].Key
				return false, nil
			}
			out.Steps = append(out.Steps, step)
			return true, s.Charge(versionBytes)
		})
	})
	out.Position = position
	return out, request.WithOp(err, "rollback", "")
}

// scan calls visit with a snapshot of a namespace, maybe more than once. The verb history alone reveals no names, so
// the caller needs list too.
func (h *HistoryReader) scan(
	ctx context.Context, s *Session, ns dsv.Namespace, consistency dsv.Consistency, from *dsv.Position, visit func(*historyScan) error,
) (dsv.Position, error) {
	for _, verb := range []auth.Verb{auth.List, auth.History} {
		if err := s.Authorize(AnyOnNamespace(verb, ns)); err != nil {
			return dsv.Position{}, err
		}
	}
	ctx, cancel := h.secrets.withTimeout(ctx)
	defer cancel()
	fresh, err := h.secrets.waitFresh(ctx, h.partitions.PartitionOf(ns), consistency, from)
	if err != nil {
		return dsv.Position{}, err
	}
	if s, err = h.secrets.authn.reauthorize(ctx, s, AnyOnNamespace(auth.List, ns)); err != nil {
		return dsv.Position{}, err
	}
	return h.secrets.readNamespace(ctx, s, auth.History, ns, fresh, func(tx store.Txn) (match, error) {
		return match{}, visit(newHistoryScan(h.secrets, s, tx, ns))
	})
}

// historyScan reads the secrets of a namespace from one snapshot, in the forms that package history takes.
type historyScan struct {
	secrets   *Secrets
	session   *Session
	tx        store.Txn
	ns        dsv.Namespace
	partition dsv.Partition
	now       time.Time

	untouched meta.Untouched
	names     map[string]string // of authors
	charged   int               // bytes of the longest history so far, since only one is held at a time
}

func newHistoryScan(sec *Secrets, s *Session, tx store.Txn, ns dsv.Namespace) *historyScan {
	p := sec.partitions.PartitionOf(ns)
	return &historyScan{
		secrets: sec, session: s, tx: meta.InOrder(tx), ns: ns, partition: p, now: time.Now(),
		untouched: meta.Untouched{Partition: p}, names: map[string]string{},
	}
}

// each visits the names that sort after a key and on which the caller has the verbs, including purged ones, until visit
// returns false.
func (h *historyScan) each(verbs auth.Verb, after string, visit func(dsv.Path, *metapb.SecretRow) (bool, error)) error {
	q := meta.ListQuery{NS: h.ns, After: after, Limit: dsv.MaxList, Deleted: true, Purged: true, Hides: h.session.keyHider(verbs, h.ns)}
	for {
		names, more, err := meta.List(h.tx, h.partition, q)
		if err != nil {
			return err
		}
		for _, name := range names {
			path := dsv.Path{NS: h.ns, Key: name.Key}
			row, _, err := meta.LookupSecret(h.tx, h.partition, path)
			if err != nil {
				return err
			}
			if proceed, err := visit(path, row); err != nil || !proceed {
				return err
			}
			q.After = name.Key.String()
		}
		if !more {
			return nil
		}
	}
}

const (
	sortBatchSize = 16 << 10 // names that fillPage holds at a time
	namedRowBytes = 256      // of memory for each
)

// namedRow is a secret with its row.
type namedRow struct {
	path dsv.Path
	row  *metapb.SecretRow
}

// fillPage adds the changes that the caller may see to a page.
func (h *historyScan) fillPage(page *history.Page) error {
	var secrets []namedRow
	charged := 0
	err := h.each(auth.List|auth.History, "", func(path dsv.Path, row *metapb.SecretRow) (_ bool, err error) {
		secrets = append(secrets, namedRow{path, row})
		switch {
		case len(secrets) == sortBatchSize:
			err = h.addNewestFirst(page, secrets)
			secrets = secrets[:0]
		case len(secrets) > charged:
			charged++
			err = h.session.Charge(namedRowBytes)
		}
		return true, err
	})
	if err != nil {
		return err
	}
	return h.addNewestFirst(page, secrets)
}

// addInherits adds the changes of the namespace's layers.
func (h *historyScan) addInherits(page *history.Page) error {
	row, err := meta.LookupLimits(h.tx, h.partition, h.ns)
	for _, c := range row.GetInheritance().GetChanges() {
		change := describeInherits(c)
		page.Add(history.Change{At: change.At, Author: c.GetMade().GetBy(), Inherits: &change})
	}
	return err
}

// addNewestFirst begins with the secrets that have changed last. They fill the page, so most others need not be read.
func (h *historyScan) addNewestFirst(page *history.Page, secrets []namedRow) error {
	slices.SortStableFunc(secrets, func(a, b namedRow) int { return cmp.Compare(b.row.GetChangedOffset(), a.row.GetChangedOffset()) })
	for _, s := range secrets {
		untouched, err := h.untouched.Since(h.tx, s.path, s.row, page.Horizon().UnixMicro())
		if err != nil {
			return err
		}
		if untouched {
			continue
		}
		changes, err := h.changes(s.path, s.row, page.Horizon())
		if err != nil {
			return err
		}
		page.Add(changes...)
	}
	return nil
}

// charge returns a function that charges the caller for the versions of one history.
func (h *historyScan) charge() func(meta.Version) error {
	size := 0
	return func(v meta.Version) error {
		size += sizeOfVersion(v)
		more := size - h.charged
		if more <= 0 {
			return nil
		}
		h.charged = size
		return h.session.Charge(more)
	}
}

// versionsSince returns the versions of a secret that matter from a time on.
func (h *historyScan) versionsSince(path dsv.Path, since time.Time) ([]dsv.Version, error) {
	versions, err := meta.HistorySince(h.tx, h.partition, path, since.UnixMicro(), h.charge())
	return h.describe(versions), err
}

func (h *historyScan) describe(versions []meta.Version) []dsv.Version {
	out := make([]dsv.Version, len(versions))
	for i, v := range versions {
		out[i] = describeVersion(v.At(h.now.UnixMicro()))
		out[i].Stolen = h.secrets.isExposed(v.CompromisedShards)
	}
	return out
}

// changes returns the changes under a name. The list is complete from since on. A purge removes all changes before it.
func (h *historyScan) changes(path dsv.Path, row *metapb.SecretRow, since time.Time) ([]history.Change, error) {
	versions, err := h.versionsSince(path, since)
	if err != nil {
		return nil, err
	}
	changes := history.Changes(path.Key.String(), versions)
	purge, err := meta.LastPurge(h.tx, h.partition, path, row)
	if err != nil || purge.At == 0 {
		return changes, err
	}
	removal := dsv.KeyChange{Key: path.Key.String(), Action: dsv.ActionPurged}
	if purge.Moved {
		removal.Action = dsv.ActionMoved
	}
	return append(changes, history.Change{KeyChange: removal, At: dsv.TimeOf(purge.At), Author: purge.By}), nil
}

// secret returns what a rollback to a time must know of a name.
func (h *historyScan) secret(path dsv.Path, row *metapb.SecretRow, inherited *metapb.Limits, at time.Time) (s history.Secret, err error) {
	s = history.Secret{
		Path:      path,
		Limits:    limitsOf(meta.CombineLimits(row.GetLimits(), inherited)),
		Allows:    func(verbs auth.Verb) bool { return h.session.Can(OnSecret(verbs, path)) },
		Importing: row.GetImporting(),
		Synced:    row.GetSyncMark() != "",
		Amended:   time.UnixMicro(row.GetLastSetUs()),
	}
	if s.Versions, err = h.versionsSince(path, at); err != nil {
		return s, err
	}
	if row.GetLabeled() {
		if s.Labels, err = meta.LookupLabels(h.tx, h.partition, path); err != nil {
			return s, err
		}
	}
	absence, err := meta.NewTracker(h.secrets.partitions.Count()).AbsenceAt(h.tx, path, at.UnixMicro())
	s.Gone = absence.Gone
	s.MovedTo = absenceExplainer{h.secrets.db, h.secrets.partitions, h.session}.visibleName(absence.To)
	return s, err
}

// addLastChanges gives the names of a list their last changes, where the caller has the verb history.
func (h *historyScan) addLastChanges(out []dsv.Name, listed []meta.Listed) error {
	for i, name := range listed {
		path := dsv.Path{NS: h.ns, Key: name.Key}
		if !h.session.Can(OnSecret(auth.History, path)) {
			continue
		}
		row, _, err := meta.LookupSecret(h.tx, h.partition, path)
		if err != nil {
			return err
		}
		lastTwo, err := meta.HistoryAfter(h.tx, h.partition, path, max(row.GetLastVersion(), 2)-2, h.charge())
		if err != nil {
			return err
		}
		change := history.Last(h.describe(lastTwo))
		if change.AuthorName, err = h.cachedAuthorName(change.Author); err != nil {
			return err
		}
		out[i].LastChange = change
	}
	return nil
}

func (h *historyScan) cachedAuthorName(author string) (_ string, err error) {
	if _, known := h.names[author]; !known && author != "" {
		h.names[author], err = authorName(h.tx, h.partition, author)
	}
	return h.names[author], err
}
