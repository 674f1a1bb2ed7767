package review

import (
	"math"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// clockSkew is how far the log's clock may be from a node's.
const clockSkew = 10 * time.Second

// bindingVersion is a binding between two of its changes. Its times are in microseconds.
type bindingVersion struct {
	*auth.Binding
	created     int64 // 0 if that was before the history
	from, until int64
}

func (v *bindingVersion) overlaps(p *auditpb.Period) bool {
	return v.from < p.Until && p.From < v.until
}

// oldestLiveLogin returns the earliest time of a login through the binding that may still be valid at a time.
func (v *bindingVersion) oldestLiveLogin(at int64) int64 {
	oldest := max(v.created-clockSkew.Microseconds(), 0)
	if v.Periodic && v.Max == 0 {
		return oldest
	}
	return max(oldest, at-max(v.Max, v.TTL).Microseconds())
}

// bindingVersions are all that the bindings have been, the oldest first.
type bindingVersions struct {
	byID     map[string][]*bindingVersion
	byIssuer map[string][]*bindingVersion // by its id, and without the temporary ones
}

func bindingVersionsOf(history control.History) bindingVersions {
	all := bindingVersions{map[string][]*bindingVersion{}, map[string][]*bindingVersion{}}
	for i, c := range slices.Concat(history.Initial, history.Changes) {
		if c.GetType() != auth.BindingType {
			continue
		}
		v := &bindingVersion{from: c.GetAtUs(), until: math.MaxInt64}
		if earlier := all.byID[c.GetItem()]; len(earlier) > 0 {
			earlier[len(earlier)-1].until = v.from
			v.created = earlier[0].created
		} else if i >= len(history.Initial) {
			v.created = v.from
		}
		item, err := auth.ParseItem(decode[metapb.PolicyItem](c.GetAfter()))
		if v.Binding, _ = item.(*auth.Binding); err != nil || v.Binding == nil {
			continue
		}
		all.byID[c.GetItem()] = append(all.byID[c.GetItem()], v)
		if !v.IsTemporary() {
			all.byIssuer[v.IssuerID] = append(all.byIssuer[v.IssuerID], v)
		}
	}
	return all
}

// addLogins says which logins have had the right of a binding.
func (all bindingVersions) addLogins(right *auditpb.Right, id string) {
	for _, v := range all.byID[id] {
		switch {
		case !v.IsTemporary():
			if v.overlaps(right.Period) {
				admit(right, v.Path(), id, v.oldestLiveLogin(right.Period.From))
			}
		case v.NameClaim != "":
			all.addPerson(right, v.Binding)
		default:
			all.addGroup(right, v.Binding)
		}
	}
}

// addPerson names the person, and the bindings at which that name means them.
func (all bindingVersions) addPerson(right *auditpb.Right, temporary *auth.Binding) {
	right.Person = temporary.Person()
	for _, v := range all.byIssuer[temporary.IssuerID] {
		if v.overlaps(right.Period) && temporary.IsForOneLoginOf(v.Binding) {
			admit(right, v.Path(), v.ID, right.Period.From)
		}
	}
}

// addGroup admits the logins of the group's own bindings, and those of other bindings that carry the group.
func (all bindingVersions) addGroup(right *auditpb.Right, temporary *auth.Binding) {
	for _, v := range all.byIssuer[temporary.IssuerID] {
		if !v.overlaps(right.Period) {
			continue
		}
		since := v.oldestLiveLogin(right.Period.From)
		if temporary.IsForAllLoginsOf(v.Binding) {
			admit(right, v.Path(), v.ID, since)
		} else {
			admit(right, temporary.GroupPath(), "", since)
		}
	}
}

// admit adds an admission to a right, or lets the one that it has begin earlier.
func admit(right *auditpb.Right, path, bindingID string, since int64) {
	for _, a := range right.Admissions {
		if a.Path == path && a.BindingId == bindingID {
			a.Since = min(a.Since, since)
			return
		}
	}
	right.Admissions = append(right.Admissions, &auditpb.Admission{Path: path, BindingId: bindingID, Since: since})
}
