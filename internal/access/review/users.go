package review

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// HasBindings reports whether logins had any of the rights.
func (r *Review) HasBindings() bool {
	return slices.ContainsFunc(r.rights, func(right *right) bool { return right.Kind == dsv.RightsOfBinding })
}

// Question returns what to ask the audit log. Without use, that is only who has logged in.
func (r *Review) Question(use bool) (dsv.AuditFilter, []*auditpb.Right) {
	f := dsv.AuditFilter{Since: r.result.Since.Time, Until: r.result.Until.Time}
	if !use {
		f.Operation = dsv.AuditLogin
	}
	bindings := bindingVersionsOf(r.history)
	ends := r.endsOfTokens()
	return f, lists.Map(r.rights, func(right *right) *auditpb.Right {
		verbs, _ := auth.ParseVerbs(right.Verbs) // They come from a Verb.
		from, until := r.periodOf(right)
		asked := &auditpb.Right{
			Patterns: right.patterns,
			Verbs:    uint32(verbs),
			Period:   &auditpb.Period{From: from.UnixMicro(), Until: until.UnixMicro()},
		}
		switch right.Kind {
		case dsv.RightsOfOperator:
			asked.Holder = auth.Operator
		case dsv.RightsOfBinding:
			bindings.addLogins(asked, right.ID)
		default:
			asked.Holder = right.Kind + ":" + right.ID
			ends.allowForSkew(right.ID, asked.Period)
		}
		return asked
	})
}

// tokenEnds has the log times at which each token was created and revoked, by its id.
type tokenEnds map[string][]int64

func (r *Review) endsOfTokens() tokenEnds {
	ends := tokenEnds{}
	for _, c := range r.history.Changes {
		if c.GetType() == auth.TokenType && (len(c.GetBefore()) == 0 || len(c.GetAfter()) == 0) {
			ends[c.GetItem()] = append(ends[c.GetItem()], c.GetAtUs())
		}
	}
	return ends
}

// allowForSkew widens a period that begins or ends with its token. A use has a node's time, so a token that is used at
// once could otherwise seem unused. No other right can explain a use outside of the token's life.
func (ends tokenEnds) allowForSkew(id string, p *auditpb.Period) {
	if slices.Contains(ends[id], p.From) {
		p.From -= clockSkew.Microseconds()
	}
	if slices.Contains(ends[id], p.Until) {
		p.Until += clockSkew.Microseconds()
	}
}

// periodOf returns the part of a right's period that the review is about.
func (r *Review) periodOf(right *right) (from, until dsv.Time) {
	from = r.result.Since
	if right.From.After(from.Time) {
		from = right.From
	}
	return from, earliest(right.Until, r.result.Until)
}

// AddUsers takes the audit log's answer to the Question.
func (r *Review) AddUsers(users [][]dsv.RightUser, coverage dsv.AuditCoverage, use bool) {
	r.addAuditGaps(coverage.Gaps)
	logouts := r.logouts()
	for i, right := range r.rights {
		from, until := r.periodOf(right)
		for _, u := range users[i] {
			u.LoggedOut = firstBetween(logouts[person{right.binding.Issuer, strings.ToLower(u.Name)}], u.LastLogin, until)
			if u.Uses == 0 && !u.LoggedOut.IsZero() && !u.LoggedOut.After(from.Time) {
				continue
			}
			right.Users = append(right.Users, u)
			if u.LastUsed.After(right.LastUsed.Time) {
				right.LastUsed = u.LastUsed
			}
		}
		slices.SortFunc(right.Users, func(a, b dsv.RightUser) int {
			return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Caller, b.Caller))
		})
		switch {
		case !use:
		case !right.LastUsed.IsZero():
			right.Used = dsv.UsedYes
		case slices.ContainsFunc(coverage.Gaps, func(g dsv.AuditGap) bool { return overlaps(g.From, g.Until, from, until) }):
			right.Used = dsv.UsedUnknown
		default:
			right.Used = dsv.UsedNo
		}
	}
}

// AddHiddenUsers notes that the caller may not learn who has logged in.
func (r *Review) AddHiddenUsers() {
	r.result.AddGap(dsv.ReviewGap{
		Kind:   dsv.ReviewAudit,
		Detail: "those who logged in are not named: that needs the audit right on all namespaces",
	})
}

// person is a name, in lower case, at an issuer.
type person struct{ issuer, name string }

// logouts returns when admins have logged each person out.
func (r *Review) logouts() map[person][]dsv.Time {
	all := map[person][]dsv.Time{}
	for _, c := range r.history.Changes {
		if c.GetType() != auth.LogoutType {
			continue
		}
		if logout := decode[metapb.Logout](c.GetAfter()); logout.GetName() != "" {
			who := person{logout.GetIssuer(), strings.ToLower(logout.GetName())}
			all[who] = append(all[who], dsv.TimeOf(c.GetAtUs()))
		}
	}
	return all
}

// firstBetween returns the first of some times that lies after from and before until, or zero.
func firstBetween(times []dsv.Time, from, until dsv.Time) dsv.Time {
	for _, t := range times {
		if t.After(from.Time) && t.Before(until.Time) {
			return t
		}
	}
	return dsv.Time{}
}
