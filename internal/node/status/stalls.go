package status

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// stallReasons explains each wire.Info.StalledBy. The texts are this node's own, since a compromised member could
// otherwise give advice about others.
var stallReasons = map[string]string{
	health.DiskHangs.ID():          "its disk hangs",
	health.StoreGone.ID():          "its store was deleted or moved",
	health.ApplyRetrying.ID():      "it cannot apply the next log record",
	health.NotJoined.ID():          "it has a new disk or key, and has not joined the cluster yet",
	health.TokensStale.ID():        "it has yet to read the newest change of the tokens",
	health.CacheStale.ID():         "its store is slow to answer",
	health.LogDown.ID():            "Kafka does not serve it",
	health.LogCutOff.ID():          "it gets the log neither from Kafka nor from the other nodes",
	health.HoldersUnconfirmed.ID(): "nodes that are down must first confirm a new disk or member",
}

// stalledMember returns the finding about a member that takes no writes, and perhaps refuses callers too.
func (r *report) stalledMember(m dsv.MemberStatus) *health.Finding {
	why := cmp.Or(stallReasons[r.infoOf(m).GetStalledBy()], "its log output says why")
	if m.Stopped != nil && m.Node != r.st.Node {
		return health.MemberStalled.Newf("%s takes no writes, and serves no reads: %s", m.Node, why)
	}
	return health.MemberStalled.Newf("%s takes no writes: %s", m.Node, why)
}

// hasDiverged reports whether a member has stopped reading some part of the log, or reads an earlier log. A member
// that merely lags, as under overload, also refuses callers for a while, but has not diverged.
func (r *report) hasDiverged(m dsv.MemberStatus) bool {
	info := r.infoOf(m)
	if m.Stopped == nil || info == nil {
		return false
	}
	isOld := func(at *wire.PartitionStatus) bool {
		return at.Offset >= 0 && int(at.Offset/dsv.LogPlaces) < r.Log.Generation()
	}
	readsOldLog := info.StalledBy == health.ReadsOldLog.ID() || slices.ContainsFunc(info.Partitions, isOld)
	return readsOldLog || info.SettingsStopped || slices.ContainsFunc(info.Partitions, peer.HasStopped)
}

// unsureMember returns the finding about a member that is not known to be in sync.
func (r *report) unsureMember(m dsv.MemberStatus) *health.Finding {
	info := r.infoOf(m)
	switch {
	case !r.logWorks() || r.pullsFromPeers(m):
		return health.MemberUnsure.Newf("%s cannot tell yet whether it has all its shards: it is waiting for the Kafka log", m.Node)
	case info == nil:
		return health.MemberUnsure.Newf("%s is connected, but slow to answer", m.Node)
	case slices.ContainsFunc(info.Partitions, peer.HasStopped):
		return health.MemberUnsure.Newf("%s has found that a part of the log is damaged", m.Node)
	case slices.ContainsFunc(info.Partitions, r.Sync.Differs):
		return health.MemberUnsure.Newf("%s has read other records than %s", m.Node, r.st.Node)
	}
	return health.MemberUnsure.Newf("%s has not finished reading the log and checking its shards", m.Node)
}
