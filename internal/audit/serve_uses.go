package audit

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
)

// usedVerbs has the verbs of which an operation uses at least one.
var usedVerbs = map[dsv.AuditOp]auth.Verb{
	dsv.AuditRead:      auth.Read,
	dsv.AuditMetadata:  auth.History | auth.Read,
	dsv.AuditList:      auth.List,
	dsv.AuditWatch:     auth.Watch,
	dsv.AuditCreate:    auth.Create,
	dsv.AuditUpdate:    auth.Update,
	dsv.AuditPut:       auth.Create | auth.Update,
	dsv.AuditDelete:    auth.Delete,
	dsv.AuditUndelete:  auth.Undelete,
	dsv.AuditDestroy:   auth.Destroy,
	dsv.AuditPurge:     auth.Destroy,
	dsv.AuditImport:    auth.Import,
	dsv.AuditConfigure: auth.Update | auth.Destroy,
	dsv.AuditQuery:     auth.Audit,
	dsv.AuditAdmin:     auth.Admin | auth.Manage,
}

// bindingSeparator stands between the bindings in the detail of a login.
const bindingSeparator = ", "

// uses counts for each right and caller the logins, and the requests that the right has allowed. The latter have the
// operation read. The work is done here, because a year has too many different reads to send them to the gateway.
func (a *responder) uses(q *auditpb.Uses) {
	if len(q.Rights) == 0 {
		a.loginsOfSeveralBindings(q)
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

// loginsOfSeveralBindings finds the callers who have more bindings than the one that their id stands for.
func (a *responder) loginsOfSeveralBindings(q *auditpb.Uses) {
	seen := map[[2]string]bool{}
	a.eachSuccess(q, func(r *auditpb.Record) {
		key := [2]string{r.Caller, r.Detail}
		if strings.Contains(r.Detail, bindingSeparator) && !seen[key] {
			seen[key] = true
			a.add(&auditpb.Record{Caller: r.Caller, Detail: r.Detail})
		}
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

// watchedRight is a right with its patterns parsed.
type watchedRight struct {
	*auditpb.Right
	index    int
	patterns []auth.Pattern
}

// counts reports whether a record of the right's holder is a use of the right, or a login that has had it.
func (w *watchedRight) counts(r *auditpb.Record) bool {
	isSince := func(from int64) bool { return from <= r.Time+r.Span && r.Time < w.Period.GetUntil() }
	operation := dsv.AuditOp(r.Operation)
	if operation == dsv.AuditLogin {
		return isSince(w.LoginsFrom)
	}
	if !isSince(w.Period.GetFrom()) || usedVerbs[operation]&auth.Verb(w.Verbs) == 0 {
		return false
	}
	listsNoSecrets := operation == dsv.AuditList && r.Namespace == "" && r.Detail != ""
	touches := func(p auth.Pattern) bool { return p.Touches(r.Namespace, r.Key) }
	return !listsNoSecrets && slices.ContainsFunc(w.patterns, touches)
}

// rightIndex finds the rights of callers.
type rightIndex struct {
	byHolder map[string][]*watchedRight // a binding's are there by its id and by its path, as in summed records
	bindings []string                   // ids
	admitted map[string][]string        // the paths of the bindings of callers who have several
	byCaller map[string][]*watchedRight // of the logins that were looked up
	ofPeople []*watchedRight
	ofGroups []*watchedRight
}

const bindingHolder = auth.BindingType + ":"

func newRightIndex(q *auditpb.Uses) *rightIndex {
	x := &rightIndex{
		byHolder: map[string][]*watchedRight{},
		admitted: map[string][]string{},
		byCaller: map[string][]*watchedRight{},
	}
	for i, right := range q.Rights {
		w := &watchedRight{Right: right, index: i}
		for _, text := range right.Patterns {
			pattern, _ := auth.ParsePattern(text) // One that cannot be read covers nothing.
			w.patterns = append(w.patterns, pattern)
		}
		if right.Person != "" {
			x.ofPeople = append(x.ofPeople, w)
		}
		if right.Group {
			x.ofGroups = append(x.ofGroups, w)
		}
		if id, isBinding := strings.CutPrefix(right.Holder, bindingHolder); isBinding {
			if x.byHolder[right.Holder] == nil {
				x.bindings = append(x.bindings, id)
			}
			x.byHolder[bindingHolder+right.Binding] = append(x.byHolder[bindingHolder+right.Binding], w)
		}
		x.byHolder[right.Holder] = append(x.byHolder[right.Holder], w)
	}
	for _, login := range q.Logins {
		x.admitted[login.Caller] = append(x.admitted[login.Caller], strings.Split(login.Detail, bindingSeparator)[1:]...)
	}
	return x
}

// matching returns the rights for which a record counts. No record has the groups of a login, so a group's temporary
// right gets the requests that no other right of the login explains.
func (x *rightIndex) matching(r *auditpb.Record) []*watchedRight {
	counts := func(w *watchedRight) (*watchedRight, bool) { return w, w.counts(r) }
	found := lists.FilterMap(x.of(r), counts)
	isRequestOfLogin := strings.HasPrefix(r.Caller, auth.LoginPrefix) && r.Operation != string(dsv.AuditLogin)
	if len(found) == 0 && isRequestOfLogin {
		return lists.FilterMap(x.ofGroups, counts)
	}
	return found
}

// of returns the rights of a record's caller. The id of a login proves its first binding, so its uses are found even if
// no gateway has a record of the login.
func (x *rightIndex) of(r *auditpb.Record) []*watchedRight {
	if !strings.HasPrefix(r.Caller, auth.LoginPrefix) {
		return x.byHolder[r.Caller]
	}
	rights, known := x.byCaller[r.Caller]
	if known {
		return rights
	}
	for _, id := range x.bindings {
		if pass := (auth.Pass{BindingID: id, Name: r.CallerName}); pass.CallerID() == r.Caller {
			rights = append(rights, x.byHolder[bindingHolder+id]...)
		}
	}
	for _, path := range x.admitted[r.Caller] {
		rights = append(rights, x.byHolder[bindingHolder+path]...)
	}
	for _, w := range x.ofPeople {
		if strings.EqualFold(w.Person, r.CallerName) {
			rights = append(rights, w)
		}
	}
	slices.SortFunc(rights, func(a, b *watchedRight) int { return a.index - b.index })
	x.byCaller[r.Caller] = slices.Compact(rights)
	return x.byCaller[r.Caller]
}
