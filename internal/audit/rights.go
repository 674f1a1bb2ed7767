package audit

// This file finds the rights for which a record counts in a review of access.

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
	dsv.AuditMetadata:  auth.History,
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

// watchedRight is a right with its patterns parsed.
type watchedRight struct {
	*auditpb.Right
	index    int
	patterns []auth.Pattern
}

// liesAfter reports whether some occurrences of a record lie between a time and the end of the right.
func (w *watchedRight) liesAfter(r *auditpb.Record, since int64) bool {
	return since <= r.Time+r.Span && r.Time < w.Period.GetUntil()
}

// counts reports whether a record of the right's holder is a use of the right, or a login while it had the right.
func (w *watchedRight) counts(r *auditpb.Record) bool {
	if !w.liesAfter(r, w.Period.GetFrom()) {
		return false
	}
	operation := dsv.AuditOp(r.Operation)
	if operation == dsv.AuditLogin {
		return true
	}
	// A listing with a detail is not of secrets, but of settings such as tokens or environments.
	isOfSettings := (operation == dsv.AuditList || operation == dsv.AuditMetadata) && r.Detail != ""
	if isOfSettings || usedVerbs[operation]&auth.Verb(w.Verbs) == 0 {
		return false
	}
	return slices.ContainsFunc(w.patterns, func(p auth.Pattern) bool { return p.Touches(r.Namespace, r.Key) })
}

// admittedRight is a right that the logins of a binding or a group have.
type admittedRight struct {
	right *watchedRight
	since int64 // as in auditpb.Admission
}

// rightIndex finds the rights of callers.
type rightIndex struct {
	byHolder  map[string][]*watchedRight // also by the accounts of bindings, which summed records have as their caller
	byBinding map[string][]*watchedRight // by its id
	byPath    map[string][]admittedRight
	ofPeople  []*watchedRight
	logins    map[string][]*auditpb.Record // those with several admissions, by their caller
	byCaller  map[string][]*watchedRight   // of the logins that were looked up
}

func newRightIndex(q *auditpb.Uses) *rightIndex {
	x := &rightIndex{
		byHolder:  map[string][]*watchedRight{},
		byBinding: map[string][]*watchedRight{},
		byPath:    map[string][]admittedRight{},
		logins:    map[string][]*auditpb.Record{},
		byCaller:  map[string][]*watchedRight{},
	}
	for i, right := range q.Rights {
		w := &watchedRight{Right: right, index: i}
		for _, text := range right.Patterns {
			pattern, _ := auth.ParsePattern(text) // One that cannot be read covers nothing.
			w.patterns = append(w.patterns, pattern)
		}
		x.add(w)
	}
	for _, login := range q.Logins {
		x.logins[login.Caller] = append(x.logins[login.Caller], login)
	}
	return x
}

func (x *rightIndex) add(w *watchedRight) {
	if w.Holder != "" {
		x.byHolder[w.Holder] = append(x.byHolder[w.Holder], w)
	}
	if w.Person != "" {
		x.ofPeople = append(x.ofPeople, w)
		return // Of the logins that its admissions let in, only the person's have it.
	}
	for _, a := range w.Admissions {
		x.byPath[a.Path] = append(x.byPath[a.Path], admittedRight{w, a.Since})
		if a.BindingId == "" {
			continue
		}
		x.byBinding[a.BindingId] = append(x.byBinding[a.BindingId], w)
		for _, name := range []string{a.BindingId, a.Path} {
			account := auth.BindingType + ":" + name
			x.byHolder[account] = append(x.byHolder[account], w)
		}
	}
}

// matching returns the rights for which a record counts.
func (x *rightIndex) matching(r *auditpb.Record) []*watchedRight {
	counts := func(w *watchedRight) (*watchedRight, bool) { return w, w.counts(r) }
	switch {
	case !strings.HasPrefix(r.Caller, auth.LoginPrefix):
		return lists.FilterMap(x.byHolder[r.Caller], counts)
	case r.Operation != string(dsv.AuditLogin) || r.Summed:
		return lists.FilterMap(x.ofCaller(r), counts)
	case admissionsOf(r) == nil:
		return nil
	}
	return distinctRights(append(x.ofLogin(r), lists.FilterMap(x.ofPerson(r), counts)...))
}

// ofLogin returns the rights that a login may have had through the bindings and groups that its record names.
func (x *rightIndex) ofLogin(login *auditpb.Record) (rights []*watchedRight) {
	for _, path := range admissionsOf(login) {
		for _, a := range x.byPath[path] {
			if a.right.liesAfter(login, a.since) {
				rights = append(rights, a.right)
			}
		}
	}
	return rights
}

func (x *rightIndex) ofPerson(r *auditpb.Record) []*watchedRight {
	return lists.FilterMap(x.ofPeople, func(w *watchedRight) (*watchedRight, bool) {
		isFirstBinding := func(a *auditpb.Admission) bool { return isLoginOf(r, a.BindingId) }
		return w, strings.EqualFold(w.Person, r.CallerName) && slices.ContainsFunc(w.Admissions, isFirstBinding)
	})
}

// isLoginOf reports whether a binding is the first one of a record's caller, which the id of a login proves.
func isLoginOf(r *auditpb.Record, bindingID string) bool {
	pass := auth.Pass{BindingID: bindingID, Name: r.CallerName}
	return pass.CallerID() == r.Caller
}

// ofCaller returns the rights that any login of a record's caller has had. Those of its first binding are found even if
// no gateway has a record of the login.
func (x *rightIndex) ofCaller(r *auditpb.Record) []*watchedRight {
	if rights, known := x.byCaller[r.Caller]; known {
		return rights
	}
	rights := x.ofPerson(r)
	for id, ofBinding := range x.byBinding {
		if isLoginOf(r, id) {
			rights = append(rights, ofBinding...)
		}
	}
	for _, login := range x.logins[r.Caller] {
		rights = append(rights, x.ofLogin(login)...)
	}
	x.byCaller[r.Caller] = distinctRights(rights)
	return x.byCaller[r.Caller]
}

func distinctRights(rights []*watchedRight) []*watchedRight {
	slices.SortFunc(rights, func(a, b *watchedRight) int { return a.index - b.index })
	return slices.Compact(rights)
}
