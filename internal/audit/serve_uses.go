package audit

import (
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

// AdmissionSeparator stands between the bindings and groups in the detail of a login.
const AdmissionSeparator = ", "

// admissionsOf returns the paths of the bindings and groups that the record of a login names. Renewals and child tokens
// have none.
func admissionsOf(r *auditpb.Record) []string {
	if !strings.Contains(r.Detail, "/") {
		return nil
	}
	return strings.Split(r.Detail, AdmissionSeparator)
}

// uses counts for each right and caller the logins, and the requests that the right has allowed. The latter have the
// operation read. The work is done here, because a year has too many different reads to send them to the gateway.
func (a *responder) uses(q *auditpb.Uses) {
	if len(q.Rights) == 0 {
		a.loginsWithSeveralAdmissions(q)
		return
	}
	type tallyKey struct {
		right         int
		caller        string
		login, holder bool
	}
	tallies := map[tallyKey]*auditpb.Record{}
	rights := newRightIndex(q)
	a.eachSuccess(q, func(r *auditpb.Record) {
		isLogin := r.Operation == string(dsv.AuditLogin)
		for _, right := range rights.matching(r) {
			key := tallyKey{right.index, r.Caller, isLogin, r.GivenTo != ""}
			tally := tallies[key]
			if tally == nil {
				tally = &auditpb.Record{Sequence: uint64(right.index), Operation: string(dsv.AuditRead), Time: r.Time}
				tally.Caller, tally.CallerName, tally.GivenTo = r.Caller, r.CallerName, r.GivenTo
				if isLogin {
					tally.Operation = r.Operation
				}
				tallies[key] = tally
				a.add(tally)
			}
			Merge(tally, r)
		}
	})
}

// loginsWithSeveralAdmissions finds when callers have logged in through more than the binding that their id stands for.
func (a *responder) loginsWithSeveralAdmissions(q *auditpb.Uses) {
	tallies := map[[2]string]*auditpb.Record{}
	a.eachSuccess(q, func(r *auditpb.Record) {
		if len(admissionsOf(r)) < 2 {
			return
		}
		key := [2]string{r.Caller, r.Detail}
		if tallies[key] == nil {
			tallies[key] = &auditpb.Record{Caller: r.Caller, Detail: r.Detail, Time: r.Time}
			a.add(tallies[key])
		}
		Merge(tallies[key], r)
	})
}

// eachSuccess calls take with the records of a question's page that are about a success.
func (a *responder) eachSuccess(q *auditpb.Uses, take func(*auditpb.Record)) {
	sel := newSelector(q.Filter, a.scope)
	a.eachOfPage(q.From, q.OpenFolds, sel, func(r *auditpb.Record) bool {
		if r.Outcome == "" && sel.matches(r) {
			r.Count = max(r.Count, 1)
			take(r)
		}
		return true
	})
}
