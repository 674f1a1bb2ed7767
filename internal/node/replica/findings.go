package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store/state"
)

// registerDetectors lists all that a replica can find wrong with itself. The catalog of package health says which
// gates each kind closes. Where several findings close a gate, the client gets the cause of the first one here.
func (r *Replica) registerDetectors(cfg Config) {
	h, log := r.Health, r.env.log

	// Reads and writes.
	h.Register(r.Lifecycle.detectFailure, health.ReplicaFailed)
	h.RegisterPartition(r.Partitions.detectStop, health.PartitionStopped)
	h.Register(r.applier.detectBlocked, health.StoreGone, health.DiskFull, health.VersionTooOld, health.ApplyRetrying)
	if cfg.DiskStalled != nil {
		hangsAlone := func() bool { return cfg.DiskStalled() && r.Sync.view().hangsAlone }
		r.registerIf(health.DiskHangs, cfg.DiskStalled, errDiskHangs(cfg.Node))
		r.registerIf(health.DiskHangsAlone, hangsAlone, errDiskHangs(cfg.Node))
	}
	r.registerIf(health.DiskLow, r.Shards.room.belowFloor, errDiskFull(cfg.Node))
	h.RegisterPartition(r.Partitions.detectUnresponsive, health.PartitionUnresponsive)

	// The start.
	h.Register(r.joiner.detectWrongKey, health.MemberKeyMismatch)
	h.Register(r.joiner.detectEmptyDisk, health.EmptyDisk)
	h.Register(r.Partitions.detectNoState, health.AllPartitionsStopped, health.Unconfigured, health.NoTokens)
	h.Register(r.joiner.detectStarting, health.NotMember, health.CatchingUp)

	// Tokens.
	r.registerIf(health.LeftBehind, r.Sync.leftBehind, errLeftBehind)
	h.Register(r.Settings.detectSettingsDiverged, health.SettingsDiverged)
	r.registerIf(health.ReadsOldLog, r.Sync.readsOldLog, errLeftBehind)
	r.registerIf(health.NotJoined, r.Settings.mayMissRevocations, errNotJoinedYet)
	h.Register(r.Settings.detectMissedSetting, health.TokensStale)
	r.registerIf(health.TokensStale, r.Settings.tokensStale, errTokensStale)
	r.registerIf(health.CacheStale, r.Settings.cacheStale, errCacheStale)
	h.Register(r.Settings.detectDrift, health.CacheDrift)
	r.registerIf(health.TokensUnread, func() bool { return !r.Partitions.control.caughtUp.Load() }, errTokensUnread)

	// The log.
	r.registerIf(health.LogDown, func() bool { return log.Down() && !r.Freshness.throughPeers() }, ErrLogDown)
	r.registerIf(health.LogThroughPeers, r.Freshness.throughPeers, errThroughPeers)
	h.Register(r.puller.detectCutOff, health.LogCutOff)
	h.Register(func() *health.Finding { return health.LogDamaged.Because(r.Partitions.damage()) }, health.LogDamaged)
	r.registerIf(health.LogTruncated, r.checkpointer.logTruncated, errLogTruncated)
	r.registerIf(health.LogClosed, r.Partitions.anyLogClosed, errLogClosed)
	r.registerIf(health.LogLost, r.Partitions.logLost, errLogLost)
	h.Register(r.checkpointer.detectTrimRefused, health.TrimRefused)

	// The store.
	h.Register(r.holderChanges.detectUnconfirmed, health.HoldersUnconfirmed)
	h.Register(r.joiner.detectReplaced, health.StoreReplaced)
	r.registerIf(health.StoreFilling, r.Shards.Filling, errStoreFilling)
	h.Register(r.Shards.detectUndecided, health.WriteUndecided)
}

// registerIf registers a finding whose cause is always the same.
func (r *Replica) registerIf(kind *health.Kind, condition func() bool, cause error) {
	r.Health.Register(func() *health.Finding {
		if !condition() {
			return nil
		}
		return kind.Because(cause)
	}, kind)
}

// The causes that clients get.
var (
	errNotJoinedYet = retryLater("this node has a new disk or key, " +
		"and has not joined the cluster or read its tokens yet; use another node")
	errTokensStale = retryLater("the tokens have changed, " +
		"and this node cannot read the change from the log; use another node")
	errTokensUnread = retryLater("this node does not know this token, " +
		"and has not read the newest ones from the log yet; use another node")
)

// ErrLogDown is the cause of health.LogDown.
var ErrLogDown = errors.New("the Kafka log does not answer or takes no records")

// The causes that only operators see.
var (
	errLogTruncated = errors.New("the log has lost its first records, so a node with an empty disk could not start. " +
		"If this stays for some minutes, run `dsvctl log rebuild --close`")
	errLogClosed = errors.New("a part of the log is closed, and writes to it wait. " +
		"If `dsvctl log rebuild --close` or `log move` was interrupted, run it again")
	errLogLost      = errors.New("this node no longer follows its log")
	errStoreFilling = errors.New("the disk is new, and this node still repairs its shards")
)

func errDiskHangs(node dsv.NodeID) error {
	return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady,
		fmt.Sprintf("the disk of %s hangs, or is far too slow; use another node", node))
}

func errDiskFull(node dsv.NodeID) error {
	return &dsv.Error{
		Kind:       dsv.KindUnavailable,
		Code:       dsv.CodeDiskFull,
		RetryAfter: time.Second,
		Detail:     fmt.Sprintf("the disk of %s is full: use another node, or make room", node),
	}
}

func (l *Lifecycle) detectFailure() *health.Finding {
	err := l.Err()
	if err == nil {
		return nil
	}
	return health.ReplicaFailed.Because(errStoppedBy(err))
}

func (ps *Partitions) detectStop(p dsv.Partition) *health.Finding {
	stop := ps.StopOf(p)
	if !stop.Stopped() {
		return nil
	}
	return health.PartitionStopped.Because(dsv.E(dsv.KindUnavailable, dsv.CodeLogDiverged,
		"this namespace's part of the log is damaged ("+stop.Detail+"); `dsvctl status` says what to do"))
}

func (ps *Partitions) detectUnresponsive(p dsv.Partition) *health.Finding {
	if ps.env.log.Unresponsive(p) || ps.env.log.Blocked(p) || ps.LogClosed(p) {
		return health.PartitionUnresponsive.Because(ErrLogUnresponsive)
	}
	return nil
}

// damage returns an error that names the partitions that have stopped, or nil if none has.
func (ps *Partitions) damage() error {
	var names []string
	var detail string
	for _, p := range ps.all {
		stop := p.currentStop()
		if !stop.Stopped() {
			continue
		}
		name := state.PartitionName(p.id)
		if p == ps.control {
			name += ", so no token can be made or revoked"
		}
		names = append(names, name)
		detail = stop.Detail
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("the log is damaged, and this node refuses what lies there: %s (%s)", strings.Join(names, ", "), detail)
}

// detectNoState finds out whether this node lacks a state to answer from. It needs settings, at least one partition
// that has not stopped, and a CONFIG in each such partition. It does not need the log.
func (ps *Partitions) detectNoState() *health.Finding {
	unconfigured := lists.Count(ps.data, func(p *partitionState) bool { return !p.stopped() && p.conf.Load() == nil })
	switch {
	case lists.Count(ps.data, (*partitionState).stopped) == len(ps.data):
		return health.AllPartitionsStopped.Because(ps.damage())
	case unconfigured > 0:
		return health.Unconfigured.Newf("reading the log, %d of %d partitions", len(ps.data)-unconfigured, len(ps.data))
	case ps.Tokens().Revision() == 0: // With all tokens revoked the node serves, so that the operator can make one.
		return health.NoTokens.Newf("reading the settings from the log: no token is known yet")
	}
	return nil
}

// detectStarting finds out whether this node has yet to read or join a partition that has not stopped.
func (j *joiner) detectStarting() *health.Finding {
	incomplete := lists.Count(j.partitions.data, func(p *partitionState) bool {
		return !p.stopped() && (!p.caughtUp.Load() || !j.identity.Joined(p.id))
	})
	switch {
	case slices.ContainsFunc(j.partitions.all, func(p *partitionState) bool { return !j.partitions.isMember(p) }):
		return health.NotMember.Newf(
			"this node is not a member of the cluster yet: add it with dsvctl member add or replace")
	case incomplete > 0:
		return health.CatchingUp.Newf("catching up with the log, %d of %d partitions", len(j.partitions.data)-incomplete, len(j.partitions.data))
	case !j.partitions.control.caughtUp.Load() && !j.partitions.control.stopped():
		return health.CatchingUp.Newf("reading the settings from the log")
	}
	return nil
}

// StartupProgress returns a number that changes whenever this node applies a record of a partition that it has not
// caught up with yet.
func (ps *Partitions) StartupProgress() (sum int64) {
	for _, p := range ps.all {
		if !p.caughtUp.Load() {
			sum += ps.Applied(p.id)
		}
	}
	return sum
}

// detectSettingsDiverged finds out whether the control topic has stopped here, while a token may be revoked elsewhere.
// If fewer than k other nodes still apply that topic, no token can be revoked, and the cluster keeps serving.
func (se *Settings) detectSettingsDiverged() *health.Finding {
	stop := se.partitions.StopOf(commitlog.Control)
	if !stop.Stopped() {
		return nil
	}
	view := se.sync.latest.Load()
	stoppedEverywhere := view != nil && view.following < se.env.quorum.K
	if stoppedEverywhere && stop.Reason != state.Outvoted {
		return nil
	}
	return health.SettingsDiverged.Because(dsv.E(dsv.KindUnavailable, dsv.CodeLogDiverged,
		"this node's copy of the settings no longer matches the log: "+stop.Detail))
}

// mayMissRevocations reports whether this node has a new disk or key, with which it cannot know of revocations yet.
func (se *Settings) mayMissRevocations() bool {
	filling := se.shards.Filling()
	recognized := func(p *partitionState) bool { return se.identity.recognized(p.id) }
	if filling && !slices.ContainsFunc(se.partitions.data, recognized) { // The others do not admit it, so they tell it nothing.
		return true
	}
	// A restore revokes the old tokens ahead of the CONFIG that has this node's new key.
	conf := se.partitions.ConfigOf(commitlog.Control)
	return conf.Generation < se.env.log.Generation() && (filling || se.identity.checkMemberKey(*conf) != nil)
}

// detectMissedSetting finds out whether a fault of this node keeps it from applying a setting that another node has. It
// does not wait until k others have the setting, because k nodes may share the fault, and would then have enough shards
// for a reader.
func (se *Settings) detectMissedSetting() *health.Finding {
	view := se.sync.view()
	if view.missedRevision <= se.partitions.Tokens().Revision() {
		return nil
	}
	refusal := *dsv.AsError(view.stuckBy.Cause)
	refusal.Detail = "the tokens have changed, and this node cannot apply the change: " + refusal.Detail
	return health.TokensStale.Because(&refusal).WithNext("Free space on this node's disk, or fix the other problem that it reports.")
}

// tokensStale reports whether other nodes have newer settings, and this node may not go on without them: it is still
// starting, or has lacked them for maxBehind.
func (se *Settings) tokensStale() bool {
	view, own := se.sync.view(), se.partitions.Tokens().Revision()
	if view.startRevision > own && !se.partitions.control.caughtUp.Load() {
		return true
	}
	return view.revision > own && time.Since(view.behindSince) >= maxBehind
}
