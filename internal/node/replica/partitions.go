package replica

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/cache"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store/state"
)

// ErrUnconfigured refuses a request before this node has applied a CONFIG.
var ErrUnconfigured = retryLater("this node is still starting: it has not read the cluster's configuration from the log")

// retryLater returns the refusal for a request that another node, or this one in a moment, may serve.
func retryLater(detail string) *dsv.Error {
	return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, RetryAfter: time.Second, Detail: detail}
}

// Partitions holds in memory what this node has applied: the head, the CONFIG and the stores of each partition, and
// the tokens. Its methods that take a dsv.Partition also take commitlog.Control, unless they concern stores or shards.
type Partitions struct {
	env    *env
	life   *Lifecycle
	health *health.Monitor

	data    []*partitionState // by id
	control *partitionState
	all     []*partitionState // the control topic, and then data
	cache   *cache.Cache
	ends    auth.Ends
	demand  demand

	protectedBefore dsv.Protected // by the CONFIGs that this store had applied before the start
}

func newPartitions(e *env, count int, life *Lifecycle, monitor *health.Monitor) *Partitions {
	ps := &Partitions{env: e, life: life, health: monitor, control: &partitionState{id: commitlog.Control}}
	ps.demand.wake = e.log.Wake
	for id := range count {
		ps.data = append(ps.data, &partitionState{id: dsv.Partition(id)})
	}
	ps.all = append([]*partitionState{ps.control}, ps.data...)
	return ps
}

func (ps *Partitions) get(p dsv.Partition) *partitionState {
	if p == commitlog.Control {
		return ps.control
	}
	return ps.data[p]
}

// find returns the partition that another node has named, or nil if there is none.
func (ps *Partitions) find(id uint32) *partitionState {
	if id != uint32(commitlog.Control) && id >= uint32(len(ps.data)) {
		return nil
	}
	return ps.get(dsv.Partition(id))
}

// Count returns the number of partitions, without the control topic.
func (ps *Partitions) Count() int { return len(ps.data) }

// PartitionOf returns the partition of a namespace.
func (ps *Partitions) PartitionOf(ns dsv.Namespace) dsv.Partition {
	return cachedPartitionOf(ns, len(ps.data))
}

// Tokens returns the active tokens, and the other settings that are in force now.
func (ps *Partitions) Tokens() *auth.TokenSet {
	return ps.ends.InForce(ps.cache.Settings, ps.latestTime)
}

// latestTime returns the time by which temporary bindings end. It is never before the newest record of the control
// topic, so a node whose clock is behind does not bring one back.
func (ps *Partitions) latestTime() int64 {
	return max(time.Now().UnixMicro(), ps.Head(commitlog.Control).AppendTime)
}

// Head returns the offset and the clocks of a partition.
func (ps *Partitions) Head(p dsv.Partition) meta.Head { return ps.get(p).currentHead() }

// Applied returns the newest applied offset of a partition, which is -1 before the first record.
func (ps *Partitions) Applied(p dsv.Partition) int64 { return ps.Head(p).Offset }

// WaitApplied waits until the record at pos is applied here. While a finding stops this node from applying records,
// it does not wait, and returns the cause of that finding.
func (ps *Partitions) WaitApplied(ctx context.Context, pos dsv.Position) error {
	if err := ps.health.Refusal(health.StopsApplying); err != nil && ps.Applied(pos.Partition) < pos.Offset {
		return err
	}
	return ps.await(ctx, ps.get(pos.Partition), pos.Offset)
}

// maxSettingsWait is how long AwaitSettings waits at most.
const maxSettingsWait = 5 * time.Second

// AwaitSettings waits until this node has a revision of the settings that another node has used.
func (ps *Partitions) AwaitSettings(ctx context.Context, revision uint64) error {
	if err := ps.health.CanAuthenticate(); err != nil || ps.Tokens().Revision() >= revision {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, maxSettingsWait)
	defer cancel()
	pos := dsv.Position{Partition: commitlog.Control, Offset: int64(min(revision, math.MaxInt64)) - 1}
	if err := ps.WaitApplied(ctx, pos); err != nil {
		return &dsv.Error{
			Kind:   dsv.KindUnavailable,
			Code:   dsv.CodeNotReady,
			Detail: string(ps.env.node) + " does not know the newest tokens yet: try again, or ask dsvctl status",
			Err:    err,
		}
	}
	return nil
}

// await waits until an offset is applied, even while this node applies no records.
func (ps *Partitions) await(ctx context.Context, p *partitionState, offset int64) error {
	ps.demand.beginWait()
	defer ps.demand.endWait()
	for next := p.nextHead(offset); next != nil; next = p.nextHead(offset) {
		select {
		case <-next:
		case <-ctx.Done():
			return ctx.Err()
		case <-ps.life.Stopped():
			return ErrStopped
		}
	}
	return nil
}

// Demand has this node apply records without holding them back, for a request that polls its state.
func (ps *Partitions) Demand() { ps.demand.note() }

// TooEarly reports whether a transaction began too far ahead of the log's clock here.
func (ps *Partitions) TooEarly(t dsv.TxID) bool { return t.T0 > ps.EstimateE(t.Partition)+meta.MaxSkew }

// EstimateE returns what the clock E would be after a record that is appended now: E at the newest applied record
// plus the time since then, but at most meta.MaxStep more. So two nodes that have applied the same records differ by
// no more than that.
func (ps *Partitions) EstimateE(id dsv.Partition) int64 {
	p := ps.get(id)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.head.Offset < 0 {
		return 0
	}
	return p.head.E + min(time.Since(p.appliedAt).Microseconds(), meta.MaxStep)
}

// Idle returns how long ago the newest record of a partition was applied here.
func (ps *Partitions) Idle(id dsv.Partition) time.Duration {
	p := ps.get(id)
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.appliedAt)
}

// Age returns how long ago, at least, the partition's clock E was at e. It includes the time since the newest
// record, so it grows while the partition is quiet.
func (ps *Partitions) Age(p dsv.Partition, e int64) time.Duration {
	return time.Duration(ps.Head(p).E-e)*time.Microsecond + ps.Idle(p)
}

var noConfig meta.Config

// ConfigOf returns the CONFIG of a partition, which is the zero Config before the first one. The caller must not
// change it.
func (ps *Partitions) ConfigOf(p dsv.Partition) *meta.Config {
	return cmp.Or(ps.get(p).conf.Load(), &noConfig)
}

// ControlEpoch returns the epoch of the active CONFIG of the control topic.
func (ps *Partitions) ControlEpoch() uint64 { return ps.ConfigOf(commitlog.Control).Epoch }

// Config returns the newest CONFIG of any partition, which is the zero Config before the first one.
func (ps *Partitions) Config() meta.Config { return *ps.newestConfig() }

func (ps *Partitions) newestConfig() *meta.Config {
	newest := &noConfig
	for _, p := range ps.all {
		if conf := ps.ConfigOf(p.id); conf.Epoch > newest.Epoch {
			newest = conf
		}
	}
	return newest
}

// checkConfig refuses a CONFIG that differs from this node's configuration, or that removes this node.
func (ps *Partitions) checkConfig(c meta.Config) error {
	differs := func(key string, cluster, own any) error {
		return fmt.Errorf("this node's configuration differs from the cluster's: "+
			"%s is %v here, but the cluster was made with %v", key, own, cluster)
	}
	switch {
	case c.ClusterID != ps.env.clusterID:
		return differs("cluster.id", c.ClusterID, ps.env.clusterID)
	case c.Q != ps.env.quorum:
		return differs("quorum", c.Q, ps.env.quorum)
	case c.Partitions != len(ps.data):
		return differs("log.partitions", c.Partitions, len(ps.data))
	case slices.Contains(c.Removed, ps.env.node):
		return health.MemberRemoved.Newf("%s was removed from the cluster. "+
			"Keep its disk until dsvctl status says HEALTHY and no longer names it", ps.env.node)
	}
	return nil
}

// isMember reports whether the CONFIG of a partition names this node, or there is none yet.
func (ps *Partitions) isMember(p *partitionState) bool {
	conf := p.conf.Load()
	return conf == nil || slices.Contains(conf.Members, ps.env.node)
}

// Holders returns the n members that hold the shards of a namespace, in rank order. It fails before the partition
// has a CONFIG. The caller must not change the slice.
func (ps *Partitions) Holders(ns dsv.Namespace) ([]dsv.NodeID, error) {
	p := ps.PartitionOf(ns)
	conf := ps.ConfigOf(p)
	if conf.Epoch == 0 {
		return nil, ErrUnconfigured
	}
	return conf.Holders[p], nil
}

// votersOf returns the members whose records count when this node pulls p: its other holders by the newest CONFIG,
// and for the control topic the other holders of any partition.
func (ps *Partitions) votersOf(p dsv.Partition) []dsv.NodeID {
	conf := ps.newestConfig()
	byPartition := conf.Holders
	if int(p) < len(byPartition) {
		byPartition = byPartition[p : p+1]
	}
	return lists.FilterMap(conf.Members, func(m dsv.NodeID) (dsv.NodeID, bool) {
		holds := func(holders []dsv.NodeID) bool { return slices.Contains(holders, m) }
		return m, m != ps.env.node && slices.ContainsFunc(byPartition, holds)
	})
}

// Rank returns which shard of a namespace's secrets this node has, as a holder or as a learner. It returns
// ErrNotHolder if the node is neither.
func (ps *Partitions) Rank(ns dsv.Namespace) (int, error) {
	p := ps.PartitionOf(ns)
	conf := ps.ConfigOf(p)
	if conf.Epoch == 0 {
		return -1, ErrUnconfigured
	}
	rank := conf.Rank(p, ps.env.node)
	if rank < 0 {
		return -1, ErrNotHolder
	}
	return rank, nil
}

// StoreOf returns the active store of a node in a partition. Its ID is zero if the node has none.
func (ps *Partitions) StoreOf(p dsv.Partition, n dsv.NodeID) meta.Store {
	return (*ps.get(p).stores.Load())[n]
}

// IsActiveStore reports whether id is the active store of a node in a partition. Only the acknowledgements and
// answers of that store count.
func (ps *Partitions) IsActiveStore(p dsv.Partition, n dsv.NodeID, id dsv.StoreID) bool {
	s, joined := (*ps.get(p).stores.Load())[n]
	return joined && !s.Retired && s.ID == id
}

// StopOf returns whether and why a partition has stopped.
func (ps *Partitions) StopOf(p dsv.Partition) state.Stop { return ps.get(p).currentStop() }

// stopForPeers stops a partition because of what other nodes have applied, unless it has stopped already.
func (ps *Partitions) stopForPeers(p *partitionState, stop state.Stop) {
	if p.stop.CompareAndSwap(nil, &stop) {
		ps.leaveIfClosed()
		ps.env.logger.Error("a partition of the log stops", "partition", p.id, "why", stop.Detail)
	}
}

// LogClosed reports whether this node has applied a partition to the end of a closed log. Later records are in another
// log.
func (ps *Partitions) LogClosed(p dsv.Partition) bool { return ps.closesLog(ps.ConfigOf(p)) }

// closesLog reports whether a CONFIG is the last record of the log that this node reads.
func (ps *Partitions) closesLog(c *meta.Config) bool {
	return c.Closed && c.Generation == ps.env.log.Generation()
}

func (ps *Partitions) anyLogClosed() bool {
	return slices.ContainsFunc(ps.all, func(p *partitionState) bool { return ps.LogClosed(p.id) })
}

// hasLog reports whether p has not stopped, and its topic is not gone.
func (ps *Partitions) hasLog(p *partitionState) bool {
	return !p.stopped() && ps.env.log.GoneTopics() == ""
}

// readsKafka reports whether this node gets the new records of p from Kafka.
func (ps *Partitions) readsKafka(p *partitionState) bool {
	return p.caughtUp.Load() && !p.stopped() && !ps.env.log.Unresponsive(p.id)
}

// logLost reports whether this process is done with its log: the topics are gone, or every partition has stopped or is
// closed.
func (ps *Partitions) logLost() bool {
	running := func(p *partitionState) bool { return !p.stopped() && !ps.LogClosed(p.id) }
	return ps.env.log.GoneTopics() != "" || !slices.ContainsFunc(ps.all, running)
}

// leaveIfClosed leaves a closed log once every partition is closed or has stopped. From then on it is as if the topics
// were gone.
func (ps *Partitions) leaveIfClosed() {
	if ps.logLost() && ps.anyLogClosed() {
		ps.env.log.Leave()
	}
}

// ReadingBacklog reports whether this node is still receiving records that were in the log before it started.
func (ps *Partitions) ReadingBacklog() bool {
	return slices.ContainsFunc(ps.all, func(p *partitionState) bool {
		return !p.caughtUp.Load() && !ps.env.log.Unresponsive(p.id) && !ps.LogClosed(p.id)
	})
}

// Protected returns the protected prefixes by the newest CONFIG of any partition, so a control topic that lags hides
// none. The caller must not change them.
func (ps *Partitions) Protected() dsv.Protected {
	newest := ps.newestConfig()
	if newest.Generation < ps.env.log.Generation() { // The snapshots of a rebuilt log may be older than this node's shards.
		return newest.Protected.With(ps.protectedBefore...)
	}
	return newest.Protected
}
