package replica

import (
	"context"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// joinInterval is how often the joiner checks the partitions.
const joinInterval = 200 * time.Millisecond

// joiner makes this store the current one of its node in every partition. It waits until the log is applied to its
// end, and appends a JOIN with the next number. If another JOIN comes first, its own is void, and it tries again.
type joiner struct {
	*env
	partitions  *Partitions
	identity    *StoreIdentity
	appender    *Appender
	shards      *Shards
	filledPeers func() []dsv.NodeID // may be nil

	joinOffset []atomic.Int64 // by partition: the offset of this process's last JOIN, or 0 if that is not in the log

	wrongKey      atomic.Bool // the log, read to its end, has named another member key
	waitsForPeers atomic.Bool // this store is empty, and fewer than k other nodes have their shards
	wasReplaced   atomic.Bool // this store has rejoined after it was replaced by another data directory
}

// run returns when every partition is read and joined, or has stopped.
func (j *joiner) run(ctx context.Context) {
	ends := map[dsv.Partition]int64{} // as the log first reported them
	for wait := time.Duration(0); sleep.For(ctx, wait); wait = joinInterval {
		j.fetchEndOffsets(ctx, ends)
		done := true
		for _, p := range j.partitions.all {
			joined := p == j.partitions.control || j.identity.Joined(p.id)
			if joined && p.caughtUp.Load() || p.stopped() {
				continue
			}
			done = false
			end, known := ends[p.id]
			if known && p.currentHead().Offset >= end-1 && j.partitions.isMember(p) {
				j.markCaughtUp(p, joined)
			}
		}
		if done {
			j.finish(ctx)
			return
		}
	}
}

// fetchEndOffsets adds the end offsets of the partitions that ends lacks. It leaves one out if the log has lost records
// that this node has applied, because appending to such a log could hide the loss.
func (j *joiner) fetchEndOffsets(ctx context.Context, ends map[dsv.Partition]int64) {
	var lacking []meta.Head
	for _, p := range j.partitions.all {
		if _, known := ends[p.id]; !known && !p.stopped() {
			lacking = append(lacking, meta.Head{Partition: p.id, Offset: p.currentHead().Offset})
		}
	}
	if len(lacking) == 0 {
		return
	}
	reported := j.log.Ends(ctx)
	for _, applied := range lacking {
		if end, ok := reported[applied.Partition]; ok && end > applied.Offset {
			ends[applied.Partition] = end
		}
	}
}

// markCaughtUp marks a partition as applied to its end, and joins it unless it is joined already.
func (j *joiner) markCaughtUp(p *partitionState, joined bool) {
	if mismatch := j.identity.checkMemberKey(j.partitions.Config()); mismatch != nil {
		// The node keeps running: dsvctl log rebuild may need its state, and a newer log may have its key.
		if !j.wrongKey.Swap(true) {
			j.logger.Error("this node takes no part", "err", mismatch)
		}
		return
	}
	p.caughtUp.Store(true)
	// This store's last JOIN may be applied at any moment, so the stores are read before joined is checked again. A
	// further JOIN that builds on the stores from before that moment is void, which is harmless. One that built on
	// later stores would replace this store with itself.
	stores := p.stores.Load()
	if !joined && stores != nil && !j.identity.Joined(p.id) {
		j.join(p, (*stores)[j.node])
	}
}

func (j *joiner) finish(ctx context.Context) {
	j.waitsForPeers.Store(false) // A JOIN can land after its append has failed.
	// In a new cluster there is nothing to fill. Otherwise package repair ends the filling, and also tries again.
	if j.shards.counts.missing.Load() == 0 {
		_ = j.shards.EndFilling(ctx)
	}
}

// join appends a JOIN by which this store succeeds the store before, unless a JOIN is under way or this store must not
// join.
func (j *joiner) join(p *partitionState, before meta.Store) {
	conf := p.conf.Load()
	if conf == nil || j.identity.checkMemberKey(*conf) != nil || j.identity.replaced[p.id].Load() {
		return
	}
	joinOffset := &j.joinOffset[p.id]
	underWay := p.currentHead().Offset < joinOffset.Load()
	if underWay || !j.mayReplace(before) {
		return
	}
	foreign := before.Number > 0 && !before.Retired && !j.identity.isOwn(before.ID)
	if foreign && !j.shards.Filling() && !j.wasReplaced.Swap(true) {
		j.logger.Error(j.detectReplaced().Error())
	}

	join := meta.NewJoin(j.clusterID, p.id, j.node, before.Number+1, j.identity.keys, j.identity.member)
	for _, s := range j.identity.exclusive {
		if s.ID == before.ID {
			meta.SignContinuation(j.clusterID, p.id, join, s)
		}
	}
	if hook.FailPoint(hook.BeforeJoin) {
		return
	}
	joinOffset.Store(math.MaxInt64) // until the log has answered
	err := j.appender.Append(p.id, &metapb.Record{Body: &metapb.Record_Join{Join: join}}, func(at int64, err error) {
		if err != nil { // The JOIN may be in the log all the same. Then it or the next one is void.
			at = 0
		}
		if at > 0 && hook.FailPoint(hook.AfterJoin) {
			at = 0
		}
		joinOffset.Store(at)
	})
	if err != nil {
		joinOffset.Store(0)
	}
}

// mayReplace reports whether this store may replace the one that the node had before. See EmptyDisk.
func (j *joiner) mayReplace(before meta.Store) bool {
	empty := j.shards.Filling() && j.shards.counts.shards.Load() <= 0
	unexplained := before.Number > 0 && !j.identity.rekeyed && !j.identity.isFormer(before.ID)
	waits := empty && unexplained && !j.enoughPeersFilled()
	j.waitsForPeers.Store(waits) // Every new disk waits until gossip has begun. The journal logs a wait that lasts.
	return !waits
}

func (j *joiner) enoughPeersFilled() bool {
	return j.filledPeers == nil || j.partitions.Config().MinHolders(j.filledPeers()) >= j.quorum.K
}

// EmptyDisk returns the finding about nodes that began with an empty directory in place of one with shards.
//
// If their disks are merely not mounted, what is written to them meanwhile is lost at the next start. So they join
// only while k other nodes have their shards: the newest state can then be read without them.
func EmptyDisk(k int, nodes ...dsv.NodeID) *health.Finding {
	names := lists.Map(nodes, func(n dsv.NodeID) string { return string(n) })
	return health.EmptyDisk.Newf("empty disk on %s: is it mounted? It stays out of service until %d other nodes are unsealed "+
		"and have their shards", strings.Join(names, ", "), k)
}

func (j *joiner) detectEmptyDisk() *health.Finding {
	if !j.waitsForPeers.Load() {
		return nil
	}
	return EmptyDisk(j.quorum.K, j.node)
}

func (j *joiner) detectWrongKey() *health.Finding {
	if !j.wrongKey.Load() {
		return nil
	}
	return j.identity.checkMemberKey(j.partitions.Config())
}

// detectReplaced reports that another data directory had joined as this node. An attacker may have had this node's
// shards repaired onto that disk.
func (j *joiner) detectReplaced() *health.Finding {
	if !j.wasReplaced.Load() {
		return nil
	}
	return health.StoreReplaced.Newf("%s has found that another data directory had joined in its place. "+
		"Whoever ran that one may have its shards", j.node)
}
