package meta

// This file finds the requests that would get a wrong result while the log's clock T is ahead of the true time. Nodes
// run these checks before they serve a request, so the effect of a record never depends on them.

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// MaxClockLead is how far a date in the log may lie in the future, in microseconds. Beyond that, nodes refuse requests
// that depend on the date, and a log rebuild sets it back.
const MaxClockLead = 60 * dsv.MicrosPerSecond

// IsAhead reports whether a date lies more than MaxClockLead after now.
func IsAhead(date, now int64) bool { return date-now > MaxClockLead }

// KeyAffectedByClockLead returns the first key on which a transaction would have a different effect at the log time t
// than at the true time now. It returns the zero Key if there is none.
func (p *Prepare) KeyAffectedByClockLead(tx store.Txn, now, t int64) (dsv.Key, error) {
	m := &machine{tx: tx, p: p.Tx.Partition}
	skipped := timeRange{now, t}
	for i, op := range p.Msg.GetOps() {
		if p.Keys[i].IsZero() {
			continue
		}
		s, err := m.loadOp(p.Path(i), op)
		if err != nil {
			return dsv.Key{}, err
		}
		s.inherited = p.Msg.GetInherited()
		affected, err := m.affectedByClockLead(s, skipped)
		if err != nil || affected {
			return p.Keys[i], err
		}
	}
	for _, key := range p.Checks {
		row, _, err := LookupSecret(tx, m.p, dsv.Path{NS: p.NS, Key: key})
		if err != nil || skipped.has(row.GetExpiresUs()) {
			return key, err
		}
	}
	return dsv.Key{}, nil
}

// timeRange is the time that has passed on the log's clock, but not in reality.
type timeRange struct{ after, through int64 }

func (s timeRange) has(t int64) bool { return s.after < t && t <= s.through }

// affectedByClockLead reports whether an operation would treat a live secret as expired, or give a version a wrong
// expiry.
func (m *machine) affectedByClockLead(s *opState, skipped timeRange) (bool, error) {
	kind, o := s.op.GetKind(), s.op.GetOptions()
	undeletes := kind == metapb.OpKind_UNDELETE || kind == metapb.OpKind_UNDELETE_VERSIONS
	dependsOnLive := undeletes || kind == metapb.OpKind_CREATE || kind == metapb.OpKind_UPDATE || kind == metapb.OpKind_RENEW || s.op.IfVersion != nil
	if dependsOnLive && skipped.has(s.secret.row.GetExpiresUs()) {
		return true, nil
	}
	if !ObeysLimits(s.op) {
		return false, nil
	}
	own := s.secret.row.GetLimits()
	if change := o.GetMetadata(); change != nil {
		own = limitsAfter(own, change)
	}
	if o.GetTtlS() != 0 || CombineLimits(own, s.inherited).GetTtlS() != 0 {
		return true, nil
	}
	if o.GetExpiresUs() != 0 || !undeletes {
		return skipped.has(o.GetExpiresUs()), nil
	}

	// An undeleted version would lose an expiry that the log has passed.
	numbers := s.op.GetVersions()
	if len(numbers) == 0 {
		numbers = []uint64{LastPublicNumber(s.secret.row)}
	}
	_, err := m.loadNamed(s, numbers)
	return slices.ContainsFunc(s.named, func(v *versionState) bool { return skipped.has(v.row.GetExpiresUs()) }), err
}

// Misdated reports whether AsOf may be wrong about an instant, because a change of the secret is dated ahead of now.
// Such a change can have happened at any time after the last interval that has a true date.
func Misdated(tx store.Txn, p dsv.Partition, path dsv.Path, at, now int64) (bool, error) {
	s, _, err := LookupSecret(tx, p, path)
	if err != nil || !IsAhead(s.GetBoundaryUs(), now) {
		return false, err
	}
	v, err := lastBegunBy(s, tx, p, path, now)
	beganLater := func(iv Interval) bool { return at < iv.From && iv.From <= now }
	return !slices.ContainsFunc(v.Intervals, beganLater), err
}
