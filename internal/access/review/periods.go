package review

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

const operatorNote = "it cannot read secrets, but can create admin tokens"

// right is a row of a review, with what it takes to find its uses.
type right struct {
	dsv.HeldRight
	patterns []string    // what its rule covers of the target and its layers
	binding  dsv.Binding // as it was at From
}

// identity is the same for two rights if one continues the other.
func (r *right) identity() string {
	return fmt.Sprintf("%q", []any{r.Role, r.Rule, r.Layer, r.Verbs, r.Claims, r.Notes, r.Expires.String(), r.Reason})
}

// end closes a right at a change, or at its expiry if that came first.
func (r *right) end(at dsv.Time, by string) {
	if !r.Expires.IsZero() && !r.Expires.After(at.Time) {
		at, by = r.Expires, dsv.EndedByExpiry
	}
	r.Until, r.EndedBy = at, by
}

// replay finds the periods of the rights to a target, by evaluating the holders that each change concerns.
type replay struct {
	settings *settings
	target   auth.Target
	layers   []auth.Target
	verbs    auth.Verb // 0 for all
	since    dsv.Time

	open   map[ref]map[string]*right // by holder and identity
	closed []*right                  // those that have lasted until since
}

func (p *replay) apply(c *metapb.AccessChange) {
	at := dsv.TimeOf(c.GetAtUs())
	for _, holder := range p.settings.apply(c) {
		held := map[string]*right{}
		for _, r := range p.rightsOf(holder, at) {
			r.From, r.GrantedBy = at, c.GetBy()
			identity := r.identity()
			held[identity] = cmp.Or(p.open[holder][identity], r)
		}
		for identity, r := range p.open[holder] {
			if held[identity] == nil {
				r.end(at, c.GetBy())
				p.keep(r)
			}
		}
		p.open[holder] = held
	}
}

func (p *replay) keep(r *right) {
	if r.Until.IsZero() || r.Until.After(p.since.Time) {
		p.closed = append(p.closed, r)
	}
}

// finish returns all rights, in no order. Those that have not expired by now stay without an end.
func (p *replay) finish(now dsv.Time) []*right {
	for _, held := range p.open {
		for _, r := range held {
			if !r.Expires.IsZero() && !r.Expires.After(now.Time) {
				r.end(now, "")
			}
			p.keep(r)
		}
	}
	return p.closed
}

// rightsOf returns what a holder may do at a time. A rule that reaches the target itself gets no rows for layers.
func (p *replay) rightsOf(holder ref, at dsv.Time) []*right {
	if holder.kind == dsv.RightsOfOperator {
		return p.rightsOfOperator(holder.id)
	}
	listing := p.settings.listingOf(holder)
	direct := p.rightsIn(listing, p.target, at)
	all := slices.Clip(direct)
	for _, layer := range p.layers {
		for _, r := range p.rightsIn(listing, layer, at) {
			i := slices.IndexFunc(direct, func(d *right) bool {
				return d.Role == r.Role && d.Rule == r.Rule && d.Reason == r.Reason && slices.Equal(d.Verbs, r.Verbs)
			})
			if i >= 0 {
				direct[i].patterns = append(direct[i].patterns, r.patterns...)
				continue
			}
			r.Layer = layer.Root()
			all = append(all, r)
		}
	}
	return all
}

func (p *replay) rightsOfOperator(id string) []*right {
	if !slices.Contains(p.settings.operators, id) {
		return nil
	}
	held := dsv.HeldRight{Kind: dsv.RightsOfOperator, ID: id, Name: "key", Verbs: auth.Admin.Names(), Rule: "/"}
	held.Notes = []string{operatorNote}
	return []*right{{HeldRight: held, patterns: []string{""}}}
}

func (p *replay) rightsIn(listing auth.Listing, target auth.Target, at dsv.Time) (all []*right) {
	for _, who := range listing.WhoCanAccess(target, at.Time) {
		for _, e := range who.Rules {
			verbs, _ := auth.ParseVerbs(e.Verbs) // The listing has only known ones.
			if p.verbs != 0 && !verbs.SignsOnly() {
				verbs &= p.verbs
			}
			if verbs == 0 {
				continue
			}
			r := &right{HeldRight: dsv.HeldRight{
				Kind:    who.Kind,
				ID:      who.ID,
				Name:    who.Name,
				Verbs:   verbs.Names(),
				Role:    e.Role,
				Rule:    cmp.Or(e.Prefix, "/"),
				Claims:  who.Claims,
				Notes:   slices.Clone(who.Notes),
				Expires: earliest(who.Expires, e.Expires),
				Reason:  e.Reason,
			}}
			if repeatsRule := e.Detail == "only "+e.Prefix; e.Detail != "" && !repeatsRule {
				r.Notes = slices.Insert(r.Notes, 0, e.Detail)
			}
			rule, _ := auth.ParsePattern(e.Prefix) // It has reached the target.
			if covered, some := rule.In(target); some {
				r.patterns = []string{covered.String()}
			}
			r.binding, _ = p.settings.items[ref{who.Kind, who.ID}].(dsv.Binding)
			all = append(all, r)
		}
	}
	return all
}
