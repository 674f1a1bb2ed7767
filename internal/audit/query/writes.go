package query

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
)

// writeOps returns the operations under which a write of a value may be recorded.
func writeOps() []dsv.AuditOp {
	return []dsv.AuditOp{dsv.AuditCreate, dsv.AuditUpdate, dsv.AuditPut, dsv.AuditImport, dsv.AuditRequest}
}

// mayHaveStored reports whether an event of one of writeOps may have stored a value. A write of the value that was current
// already has stored none, but its comparison is among the reads.
func mayHaveStored(e dsv.AuditFacts) bool {
	switch {
	case e.Operation == dsv.AuditRequest: // The last sum of a caller who is over its budget has lost the operation.
		return e.Summed && e.Namespace == "" && e.Caller != "" && e.Outcome == dsv.AuditOK
	case e.Detail == "unchanged", e.Detail == "renewed":
		return false
	}
	return e.Outcome == dsv.AuditOK || e.Outcome == string(dsv.CodeOutcomeUnknown)
}

// joinWrites adds writes to reads, and sorts the result as [dsv.AuditReads] is. A version that its writer has also read keeps
// the row of those reads.
func joinWrites(reads, writes []dsv.AuditUse) []dsv.AuditUse {
	subjectOf := func(u dsv.AuditUse) dsv.AuditUse {
		return dsv.AuditUse{Namespace: u.Namespace, Key: u.Key, Version: u.Version, State: u.State, Caller: u.Caller, MovedTo: u.MovedTo}
	}
	newest := map[dsv.AuditUse]dsv.AuditUse{}
	for _, w := range writes {
		if w.Written.After(newest[subjectOf(w)].Written.Time) {
			newest[subjectOf(w)] = w
		}
	}
	all := append([]dsv.AuditUse{}, reads...)
	for i, r := range all {
		all[i].Written = newest[subjectOf(r)].Written
	}
	for _, r := range reads {
		delete(newest, subjectOf(r))
	}
	for _, w := range newest {
		w.First = w.Written
		w.Last = w.Written
		all = append(all, w)
	}
	slices.SortStableFunc(all, func(a, b dsv.AuditUse) int {
		bySecret := cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Key, b.Key))
		return cmp.Or(bySecret, cmp.Compare(a.Version, b.Version), cmp.Compare(a.Caller, b.Caller), a.First.Compare(b.First.Time))
	})
	return all
}
