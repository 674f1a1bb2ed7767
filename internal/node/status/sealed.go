package status

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// StartState is what a member gossips about itself before it serves. It is zero if the member has reported nothing.
type StartState struct {
	Level   format.Level // the highest format level that it understands
	Waiting string       // the id of the finding that says why it is sealed
}

// sealReason explains why a member is sealed. The texts are this node's own, since a compromised member could otherwise
// give advice about others.
type sealReason struct {
	why    string       // worded to follow "is sealed"
	plural string       // see health.Finding.About
	kind   *health.Kind // whose runbook and next step apply
	next   string       // in place of the kind's
}

// adviceOnSealed starts with a condition, because a sealed node is known only through gossip, and a compromised node
// can still gossip.
const adviceOnSealed = "To see the cause, run dsvctl status --addr with that node's address, unless the node may have been stolen."

var (
	sealStarting = sealReason{", or still starting", "%s are sealed, or still starting", health.MemberSealed, ""}
	sealTooOld   = sealReason{", since its version of DSV is too old for the cluster's format level",
		"%s are sealed, since their versions of DSV are too old for the cluster's format level", health.VersionTooOld, ""}
	sealStuck = sealReason{", and cannot finish starting for now",
		"%s are sealed, and cannot finish starting for now", health.MemberSealed, adviceOnSealed}
)

// sealReasons has the explanation for each StartState.Waiting. All others mean sealStuck.
var sealReasons = map[string]sealReason{
	health.Starting.ID():      sealStarting,
	health.VersionTooOld.ID(): sealTooOld,
	health.DatabaseUnreachable.ID(): {", since it cannot reach its database or log in there",
		"%s are sealed, since they cannot reach their databases or log in there", health.DatabaseUnreachable, health.CheckDatabaseLogin},
	health.DiskFull.ID(): {", since its disk is full", "%s are sealed, since their disks are full", health.DiskFull, ""},
	health.RootKeyMissing.ID(): {", and waits for its root key", "%s are sealed, and wait for their root keys",
		health.RootKeyMissing, ""},
}

// sealReasonOf returns why a member is sealed.
func (r *report) sealReasonOf(m dsv.MemberStatus) sealReason {
	start := r.NodeView.StartState(m.Node)
	if start.Level == 0 && m.Software == "" { // It has not gossiped yet.
		return sealStarting
	}
	if !start.Level.Includes(format.Level(r.st.Level)) {
		return sealTooOld
	}
	if known, ok := sealReasons[start.Waiting]; ok {
		return known
	}
	return sealStuck
}

func (s sealReason) finding(m dsv.MemberStatus) *health.Finding {
	cause := s.kind.Because(fmt.Errorf("%s: https://%s/readyz?verbose says why", s.why, m.Addr)).WithNext(s.next)
	return health.MemberSealed.Newf("%s is sealed%w", m.Node, cause)
}

// tooOld reports whether a member that responds does not understand the active format level.
func (r *report) tooOld(m dsv.MemberStatus) bool {
	return m.Level != 0 && !format.Level(m.Level).Includes(format.Level(r.st.Level))
}
