// Package review answers who had which rights in a period, and who has used them. It replays the history of access
// through the rules of package auth, and is told by its caller what the other members and the audit log say. It also
// describes the changes of access for audit events. There is no I/O and no clock.
package review

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// maxRights bounds the rows of a review.
const maxRights = 100_000

// Review is a review that is being put together.
type Review struct {
	result  dsv.AccessReview
	history control.History
	rights  []*right
}

// New returns the rights of a period. environments has the lists of layers that namespaces have recorded.
func New(
	q dsv.ReviewQuery, history control.History, environments map[dsv.Namespace]*metapb.Inheritance, now time.Time,
) (*Review, error) {
	target, targetErr := auth.ParseTarget(q.Target)
	verbs, verbsErr := auth.ParseVerbs(q.Verbs)
	if err := cmp.Or(targetErr, verbsErr); err != nil {
		return nil, err
	}
	until := earliest(dsv.Time{Time: q.Until}, dsv.Time{Time: now})
	since := dsv.Time{Time: cmp.Or(q.Since, until.AddDate(-1, 0, 0))}
	if !since.Before(until.Time) {
		return nil, dsv.Invalid("since", "must be in the past, and before until")
	}
	r := &Review{history: history, result: dsv.AccessReview{
		Target:    target.String(),
		Since:     since,
		Until:     until,
		Complete:  true,
		Verified:  true,
		Gaps:      []dsv.ReviewGap{},
		Witnesses: []dsv.NodeID{},
	}}
	inherited := layersOf(target, q.Layers, environments)
	p := replay{settings: newSettings(), target: target, layers: inherited.targets, verbs: verbs, since: since}
	p.open = map[ref]map[string]*right{}
	for _, c := range slices.Concat(history.Initial, history.Changes) {
		p.apply(c)
	}
	for _, whole := range p.finish(dsv.Time{Time: now}) {
		for _, part := range inherited.clip(whole) {
			// The log's clock may be ahead, so a review that reaches until now also has what seems to lie after it.
			startsLater := !q.Until.IsZero() && !part.From.Before(q.Until)
			if !startsLater && (part.Until.IsZero() || part.Until.After(since.Time)) {
				r.rights = append(r.rights, part)
			}
		}
	}
	if len(r.rights) > maxRights {
		return nil, dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge,
			fmt.Sprintf("a review has at most %d rights: ask for a namespace, a right or a shorter time", maxRights))
	}
	slices.SortFunc(r.rights, compareRights)
	r.addHistoryGaps(now)
	for _, gap := range inherited.gaps {
		r.addIfRelevant(gap)
	}
	return r, nil
}

func layersOf(target auth.Target, named []dsv.Namespace, environments map[dsv.Namespace]*metapb.Inheritance) *layers {
	l := &layers{spans: map[string][]span{}}
	for _, layer := range named {
		l.add(target.MovedTo(layer), span{})
	}
	for ns, recorded := range environments {
		l.addEnvironment(target, ns, recorded)
	}
	slices.SortFunc(l.targets, func(a, b auth.Target) int { return strings.Compare(a.String(), b.String()) })
	slices.SortFunc(l.gaps, func(a, b dsv.ReviewGap) int { return strings.Compare(a.Detail, b.Detail) })
	return l
}

func compareRights(a, b *right) int {
	byHolder := cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	if order := cmp.Or(byHolder, a.From.Compare(b.From.Time)); order != 0 {
		return order
	}
	return cmp.Or(strings.Compare(a.identity(), b.identity()), a.Until.Compare(b.Until.Time))
}

// Result returns the review as it stands.
func (r *Review) Result() dsv.AccessReview {
	names := map[string]string{}
	for _, c := range slices.Concat(r.history.Initial, r.history.Changes) {
		if c.GetType() == auth.TokenType && len(c.GetAfter()) > 0 {
			names["token:"+c.GetItem()] = decode[metapb.Token](c.GetAfter()).GetName()
		}
	}
	result := r.result
	result.Rights = make([]dsv.HeldRight, len(r.rights))
	for i, right := range r.rights {
		held := right.HeldRight
		held.GrantedByName = names[held.GrantedBy]
		held.EndedByName = names[held.EndedBy]
		held.Users = append([]dsv.RightUser{}, held.Users...)
		if held.From.Before(result.KnownSince.Time) {
			held.Notes = append(slices.Clip(held.Notes), "it may be older than the history shows")
		}
		result.Rights[i] = held
	}
	return result
}
