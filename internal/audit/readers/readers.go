// Package readers decides who still uses an old value, from the reads in the audit log. A node does that for
// /v1/audit/readers, and dsvctl for nodes that lack this route.
//
// Where the order or the version of a read is in doubt, its reader counts as behind.
package readers

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// ScanAgent ends the User-Agent of a client that reads values only in order to search for them.
// Its reads are audited, but make it no user of those values.
const ScanAgent = " (scan)"

// Question names the secrets whose readers are wanted.
type Question struct {
	dsv.AuditFilter
	// IsReused reports whether a name that a secret has left belongs to another secret now. It may be nil.
	IsReused func(namespace, key string) bool
}

func (q Question) selects(namespace, key string) bool {
	if q.Key != "" {
		return namespace == q.Namespace && key == q.Key
	}
	return dsv.LiesUnder(namespace, q.Namespace)
}

// reader is one caller or replica as the reader of one secret.
type reader struct{ namespace, key, caller, replica string }

// Answer sorts the readers by their last reads, and gives the verdict. It lists no replica as ended, since only a node
// knows the logins.
func (q Question) Answer(found dsv.AuditReads) dsv.AuditReaders {
	var sums []dsv.AuditUse
	byReader := map[reader][]dsv.AuditUse{}
	for _, use := range found.Reads {
		switch {
		case use.Count == 0: // The caller got no value.
		case use.Summed:
			sums = append(sums, use)
		default:
			for _, named := range q.underPresentNames(use) {
				who := reader{named.Namespace, named.Key, named.Caller, named.Replica}
				byReader[who] = append(byReader[who], named)
			}
		}
	}

	answer := dsv.AuditReaders{AuditCoverage: found.AuditCoverage}
	for _, uses := range byReader {
		for _, r := range lastReads(uses) {
			if r.State == dsv.VersionCurrent {
				answer.Current = append(answer.Current, r)
			} else {
				answer.Behind = append(answer.Behind, r)
			}
		}
		answer.Uncertain = append(answer.Uncertain, sharedReads(uses)...)
	}
	for _, sum := range sums {
		isLater := func(use dsv.AuditUse) bool { return use.Last.After(sum.Last.Time) }
		if !slices.ContainsFunc(byReader[reader{q.Namespace, q.Key, sum.Caller, ""}], isLater) {
			answer.Uncertain = append(answer.Uncertain, dsv.AuditReader{AuditUse: sum})
		}
	}
	return Judge(answer)
}

// underPresentNames returns a read once for each secret of the question that it concerns. The read of a version that has
// moved concerns the secret under its new name. It also concerns the old name, unless that was merely renamed within the
// question's namespace.
func (q Question) underPresentNames(use dsv.AuditUse) (named []dsv.AuditUse) {
	namespace, key, _ := strings.Cut(use.MovedTo, ":")
	isBack := namespace == use.Namespace && key == use.Key
	if use.MovedTo == "" || isBack {
		use.MovedTo = ""
		return []dsv.AuditUse{use}
	}
	if q.selects(namespace, key) {
		moved := use
		moved.Namespace = namespace
		moved.Key = key
		moved.MovedTo = ""
		named = append(named, moved)
	}
	isReused := q.IsReused != nil && q.IsReused(use.Namespace, use.Key)
	if q.selects(use.Namespace, use.Key) && (named == nil || isReused) {
		use.Version = 0 // The number is that of the new name.
		use.State = dsv.AuditMoved
		named = append(named, use)
	}
	return named
}

// lastReads returns those of one reader's reads that none is later than.
func lastReads(uses []dsv.AuditUse) (last []dsv.AuditReader) {
	end := slices.MaxFunc(uses, func(a, b dsv.AuditUse) int { return a.Last.Compare(b.Last.Time) }).Last
	newest := slices.MaxFunc(uses, func(a, b dsv.AuditUse) int { return cmp.Compare(a.Version, b.Version) })
	for _, use := range uses {
		isOther := func(other dsv.AuditUse) bool { return other.Version != use.Version }
		if use.Last.Equal(end.Time) {
			isShared := use.Replica == "" && slices.ContainsFunc(uses, isOther)
			last = append(last, dsv.AuditReader{AuditUse: use, Newest: newest.Version, NewestRead: newest.Last, Shared: isShared})
		}
	}
	return last
}

// sharedReads returns the earlier reads of old versions by a caller whose replicas cannot be told apart. A later read
// may have come from another program, so it does not show that they have ended.
func sharedReads(uses []dsv.AuditUse) []dsv.AuditReader {
	last := lastReads(uses)[0]
	return lists.FilterMap(uses, func(use dsv.AuditUse) (dsv.AuditReader, bool) {
		earlier := last
		earlier.AuditUse = use
		return earlier, last.Shared && use.State != dsv.VersionCurrent && use.Last.Before(last.Last.Time)
	})
}

// Replaced returns a function that reports whether another replica of a reader's caller is among those that are up to
// date with the same secret. If none is, a replica whose login has run out may well be a program that logs in only at its start.
func Replaced(upToDate []dsv.AuditReader) func(dsv.AuditReader) bool {
	callers := map[reader]bool{}
	for _, r := range upToDate {
		callers[reader{r.Namespace, r.Key, r.Caller, ""}] = true
	}
	return func(r dsv.AuditReader) bool { return callers[reader{r.Namespace, r.Key, r.Caller, ""}] }
}

// Judge sorts the lists of an answer, and sets its verdict. Call it again after a change of the lists.
func Judge(answer dsv.AuditReaders) dsv.AuditReaders {
	for _, list := range Lists(&answer) {
		*list = append([]dsv.AuditReader{}, *list...) // JSON then has no null.
		slices.SortFunc(*list, compare)
	}
	switch {
	case len(answer.Behind) > 0:
		answer.Verdict = dsv.AuditSomebodyBehind
	case len(answer.Uncertain) > 0, !answer.ReadsComplete, answer.Partial, answer.NoSecret:
		answer.Verdict = dsv.AuditUndecided
	default:
		answer.Verdict = dsv.AuditNobodyBehind
	}
	return answer
}

// Lists returns the lists of an answer.
func Lists(answer *dsv.AuditReaders) []*[]dsv.AuditReader {
	return []*[]dsv.AuditReader{&answer.Behind, &answer.Current, &answer.Ended, &answer.Uncertain}
}

func compare(a, b dsv.AuditReader) int {
	bySecret := cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Key, b.Key))
	byReader := cmp.Or(cmp.Compare(a.Caller, b.Caller), cmp.Compare(a.Replica, b.Replica))
	return cmp.Or(bySecret, byReader, cmp.Compare(a.Version, b.Version))
}
