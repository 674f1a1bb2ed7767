package review

import (
	"fmt"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// addIfRelevant adds a gap that overlaps the period of the review.
func (r *Review) addIfRelevant(g dsv.ReviewGap) {
	if overlaps(g.From, g.Until, r.result.Since, r.result.Until) {
		r.result.AddGap(g)
	}
}

// overlaps reports whether two periods share a time. Zero times leave them open.
func overlaps(from, until, otherFrom, otherUntil dsv.Time) bool {
	return (until.IsZero() || otherFrom.Before(until.Time)) && (otherUntil.IsZero() || from.Before(otherUntil.Time))
}

// addHistoryGaps adds the time before the history, and what each restore may have lost.
func (r *Review) addHistoryGaps(now time.Time) {
	changes := r.history.Changes
	if len(changes) == 0 {
		r.result.KnownSince = dsv.Time{Time: now}
		r.result.AddGap(dsv.ReviewGap{Kind: dsv.ReviewHistory, Detail: "only the present rights are known. " +
			"The history of access begins once you upgrade all nodes, and run dsvctl log upgrade"})
		return
	}
	start := dsv.TimeOf(changes[0].GetAtUs())
	r.result.KnownSince = start
	if len(r.history.Initial) > 0 {
		detail := "the history of access begins at " + timeText(start) + ", so rights that had ended by then are missing"
		r.addIfRelevant(dsv.ReviewGap{Kind: dsv.ReviewHistory, Until: start, Detail: detail})
	}
	for i, c := range changes {
		if isRestore(c) {
			r.addIfRelevant(restoreGap(c, changes[:i]))
		}
	}
}

// restoreGap reaches back to the last change that the backups had. The restore's own revocations precede its CONFIG,
// but are in the new log.
func restoreGap(restore *metapb.AccessChange, earlier []*metapb.AccessChange) dsv.ReviewGap {
	g := dsv.ReviewGap{Kind: dsv.ReviewHistory, Until: dsv.TimeOf(restore.GetAtUs())}
	for _, c := range earlier {
		if c.GetOffset()/dsv.LogPlaces < restore.GetOffset()/dsv.LogPlaces {
			g.From = dsv.TimeOf(c.GetAtUs())
		}
	}
	g.Detail = "changes of access may be missing" + periodText(g.From, g.Until) +
		": the cluster was restored, and lost any that were made after its backups"
	return g
}

func periodText(from, until dsv.Time) (text string) {
	if !from.IsZero() {
		text = " from " + timeText(from)
	}
	if !until.IsZero() {
		text += " until " + timeText(until)
	}
	return text
}

// AddWitnesses notes which members have the same history, and which another. It takes need of the former to verify it.
func (r *Review) AddWitnesses(same, other []dsv.NodeID, need int) {
	r.result.Witnesses = append(r.result.Witnesses, same...)
	if len(same) >= need {
		return
	}
	detail := fmt.Sprintf("the history of access is confirmed by %d of the members, and %d are needed", len(same), need)
	if len(other) > 0 {
		detail += ": it is different at " + strings.Join(lists.Map(other, func(n dsv.NodeID) string { return string(n) }), ", ")
	}
	r.result.AddGap(dsv.ReviewGap{Kind: dsv.ReviewUnverified, Detail: detail})
}

// AddChains notes the problems of the audit log that may concern the period.
func (r *Review) AddChains(verified dsv.AuditChains) {
	for _, chain := range verified.Chains {
		for _, p := range chain.Problems {
			if p.Time.IsZero() || !p.Time.Before(r.result.Since.Time) {
				detail := fmt.Sprintf("the audit log of %s fails dsvctl audit verify: %s", p.Node, p.Detail)
				r.result.AddGap(dsv.ReviewGap{Kind: dsv.ReviewUnverified, Until: p.Time, Detail: detail})
			}
		}
	}
}

func (r *Review) addAuditGaps(gaps []dsv.AuditGap) {
	for _, g := range gaps {
		detail := fmt.Sprintf("audit records of %s are missing%s: %s", g.Node, periodText(g.From, g.Until), g.Cause())
		r.result.AddGap(dsv.ReviewGap{Kind: dsv.ReviewAudit, From: g.From, Until: g.Until, Detail: detail})
	}
}
