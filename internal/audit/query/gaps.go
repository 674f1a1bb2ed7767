package query

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
)

// openEnded is the end of a period that still lasts.
const openEnded = math.MaxInt64

// period is a half-open span of time, in microseconds.
type period struct{ from, until int64 }

func (p period) overlaps(other period) bool { return p.from < other.until && other.from < p.until }

// periodOf returns the time that a filter asks about.
func (q *Query) periodOf(f dsv.AuditFilter) period {
	filter := encodeFilter(f)
	return period{max(filter.Since, q.cfg.CallerSince), cmp.Or(filter.Until, openEnded)}
}

// gap is a dsv.AuditGap.
type gap struct {
	period
	node dsv.NodeID
	kind string
}

// gaps returns the periods for which records are missing, as far as the responses so far show.
func (q *Query) gaps() (all []gap) {
	for _, node := range slices.Concat(q.members, q.cfg.Cluster.Removed()) {
		all = append(all, q.gapsOf(node)...)
	}
	expiry := max(time.Now().Add(-q.cfg.Keep).UnixMicro()+maxSkew, q.formerExpiry())
	all = slices.DeleteFunc(all, func(g gap) bool { return g.kind == dsv.AuditUnrecorded && g.until <= expiry })
	for i := range all {
		if all[i].until <= expiry {
			all[i].kind = dsv.AuditExpired
		}
	}
	return all
}

// formerExpiry returns the time up to which records may have expired under an earlier audit.keep. It takes the word of
// two members, so that none can pass a loss off as an expiry.
func (q *Query) formerExpiry() int64 {
	times := append([]int64{0, 0}, slices.Sorted(maps.Values(q.expiredUntil))...)
	return times[len(times)-2]
}

// gapsOf walks through the chains of a node. Records are missing before its first chain unless that is known to be the
// first, and after each chain whose copy is not known to have the last record.
func (q *Query) gapsOf(node dsv.NodeID) (gaps []gap) {
	add := func(kind string, from, until int64) { gaps = append(gaps, gap{period{from, until}, node, kind}) }
	var known int64 // up to when the node is known to have served
	var covered int64
	missing := true
	chains := q.chainsOf(node)
	for i, c := range chains {
		best := q.bestSource(c)
		known = max(known, c.head.GetTime())
		if best == nil {
			missing = true
			continue
		}
		queried := slices.DeleteFunc(q.usable(c), func(s *source) bool { return s != best && !c.needs(s) })
		earliest := slices.MinFunc(queried, func(a, b *source) int { return cmp.Compare(a.Since, b.Since) })
		isFirst := i == 0 && best.Bounds.GetFirst()
		if missing && !isFirst {
			until := best.Began
			if until <= covered { // An earlier disk is back.
				until = max(covered, known) + audit.Minute
			}
			add(dsv.AuditEnded, covered, until)
		}
		if earliest.Dropped {
			add(dsv.AuditLost, min(best.Began, earliest.Since-1), earliest.Since)
		}
		isIntact := func(s *source) bool { return !s.damaged && s.Last >= best.Last }
		if best.damaged && !slices.ContainsFunc(queried, isIntact) {
			until := best.Newest + 1
			if !best.isCopy {
				until = openEnded
			}
			add(dsv.AuditChanged, best.Since, until)
		}
		covered = max(covered, best.coveredUntil())
		known = max(known, best.Newest)
		missing = !audit.IsComplete(best.Holding) || c.head.GetSequence() > best.Last
	}
	for _, p := range periodsIn(chains, (*auditpb.Bounds).GetRolledBack) {
		add(dsv.AuditEnded, p.From, p.Until)
	}
	for _, p := range periodsIn(chains, (*auditpb.Bounds).GetUnrecorded) {
		add(dsv.AuditUnrecorded, p.From, p.Until)
	}
	switch {
	case q.reachable(node):
	case slices.Contains(q.members, node):
		add(dsv.AuditSilent, covered, openEnded)
	case missing && len(chains) > 0: // A witness would know of any record that is a minute newer.
		add(dsv.AuditEnded, covered, max(covered, known)+audit.Minute)
	}
	return gaps
}

// coveredUntil returns up to when a source has all that its node has recorded. A copy lacks the counts of the long folds
// that were open when it ended.
func (s *source) coveredUntil() int64 {
	open := s.Bounds.GetLongFolds()
	hasCounts := audit.IsComplete(s.Holding) || s.Bounds.GetCountsRestored() || open.GetUntil()+audit.Minute < s.Newest
	if open == nil || hasCounts {
		return s.Newest
	}
	return min(s.Newest, max(open.From, s.Began))
}

// periodsIn joins the periods in the bounds of all sources. It includes the copies, since a node that died with a
// failing disk has not saved its periods.
func periodsIn(chains []*knownChain, of func(*auditpb.Bounds) []*auditpb.Period) (periods []*auditpb.Period) {
	for _, c := range chains {
		for _, s := range c.sources {
			periods = audit.JoinPeriods(periods, of(s.Bounds))
		}
	}
	return periods
}

// shardGaps returns the gaps in which a node may have given out shards. A node gives out none while it cannot record.
func shardGaps(gaps []gap) []gap {
	return lists.FilterMap(gaps, func(g gap) (gap, bool) { return g, g.kind != dsv.AuditUnrecorded })
}

// markFor returns the mark for fetches at the given times that the gateway has no record of.
func (q *Query) markFor(gateway dsv.NodeID, gaps []gap, times ...int64) string {
	if gateway == audit.EndToEndClient { // There was no gateway that could have recorded them.
		return ""
	}
	if len(q.chainsOf(gateway)) == 0 && !q.reachable(gateway) {
		return dsv.AuditGatewaySilent
	}
	mark := dsv.AuditGatewayGap
	for _, at := range times {
		i := slices.IndexFunc(gaps, func(g gap) bool { return g.node == gateway && g.overlaps(period{at - maxSkew, at + maxSkew}) })
		switch {
		case i < 0:
			return dsv.AuditUnreported
		case gaps[i].kind == dsv.AuditSilent:
			mark = dsv.AuditGatewaySilent
		}
	}
	return mark
}

// coverage says what an answer about a period lacks. Records that expired before existsSince do not matter to it.
func (q *Query) coverage(requested period, existsSince int64) dsv.AuditCoverage {
	all := q.gaps()
	relevant := slices.DeleteFunc(slices.Clone(all), func(g gap) bool {
		return !g.overlaps(requested) || g.kind == dsv.AuditExpired && g.until <= existsSince
	})
	damaged := map[dsv.NodeID]bool{}
	for _, s := range q.sources {
		if s.damaged {
			damaged[s.member] = true
		}
	}
	return dsv.AuditCoverage{
		Complete:           len(relevant) == 0,
		ReadsComplete:      lastOverlap(shardGaps(relevant), q.cfg.K) == 0,
		Gaps:               append([]dsv.AuditGap{}, lists.Map(relevant, gap.public)...),
		Silent:             sortedNodes(q.silent),
		Damaged:            sortedNodes(damaged),
		CompleteSince:      q.since(lastOverlap(all, 1)),
		ReadsCompleteSince: q.since(lastOverlap(shardGaps(all), q.cfg.K)),
	}
}

func (g gap) public() dsv.AuditGap {
	public := dsv.AuditGap{Node: g.node, Kind: g.kind, From: timeOf(g.from)}
	if g.until != openEnded {
		public.Until = timeOf(g.until)
	}
	return public
}

// lastOverlap returns the end of the last period for which the given number of nodes all lack records, or 0 if there is none.
func lastOverlap(gaps []gap, nodes int) (end int64) {
	for _, g := range gaps {
		lacking := map[dsv.NodeID]bool{}
		for _, other := range gaps {
			if other.from < g.until && g.until <= other.until {
				lacking[other.node] = true
			}
		}
		if len(lacking) >= nodes {
			end = max(end, g.until)
		}
	}
	return end
}

// since returns the time from which the records are complete, given the end of the last gap. It returns zero if that
// gap still lasts.
func (q *Query) since(end int64) dsv.Time {
	if end == openEnded || len(q.sources) == 0 {
		return dsv.Time{}
	}
	oldest := slices.MinFunc(q.sources, func(a, b *source) int { return cmp.Compare(a.Since, b.Since) })
	return timeOf(max(end, oldest.Since))
}
