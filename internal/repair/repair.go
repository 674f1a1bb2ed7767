package repair

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/internal/server/peer"
	"github.com/dsvault/dsv/internal/server/replica"
	"github.com/dsvault/dsv/internal/state"
)

// Config of a repairer.
type Config struct {
	Replica       *replica.Replica
	Peers         *peer.Peers   // New sets its Repair
	TriggerBuffer int           // see the package comment
	Deadline      time.Duration // how long a read waits for the repair that it began; 0 is 50 ms
	Logger        *slog.Logger
}

// Repairer makes the lost shards of one node again.
type Repairer struct {
	cfg     Config
	rep     *replica.Replica
	tasks   *replica.Tasks
	started time.Time
	first   chan struct{} // full while maxFirst shards are made again for reads

	doubted sync.Map // nodes that gave no answer, a slow or a wrong one, when they were asked for help last: others come first

	slow atomic.Int32 // how often the size of a question is halved: see pace

	Done, Failed atomic.Int64             // shards of this node, since its start
	unreadable   []atomic.Pointer[losses] // shards that no helpers could repair, by partition, as of its last scan
}

const (
	readWait  = 50 * time.Millisecond // the default of Config.Deadline
	repairFor = 10 * time.Second      // bounds the work for one page of shards
	maxFirst  = 8
	onItsWay  = 2 * time.Second  // after its COMMIT a missing shard may still arrive
	unfixable = 24 * time.Hour   // until a shard is tried again that no helpers could make
	storeless = 10 * time.Minute // the same while a holder has no store: it may come back with a new key
)

// New makes a repairer; Start begins the loop, Close ends everything.
func New(cfg Config) *Repairer {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	r := &Repairer{cfg: cfg, rep: cfg.Replica, tasks: replica.NewTasks(), started: time.Now().Truncate(time.Microsecond), first: make(chan struct{}, maxFirst)}
	r.unreadable = make([]atomic.Pointer[losses], r.rep.Partitions())
	cfg.Peers.Repair = r.repairForRead
	return r
}

// Start begins to repair the missing shards.
func (r *Repairer) Start() { r.tasks.Go(r.loop) }

// Close ends all work.
func (r *Repairer) Close() { r.tasks.Close() }

// Observe is told what holders said of their shards of the newest version, by rank, when a
// read has its answer. If some are lost, all holders that did not show a good one make theirs
// again. Observe waits until more than k are good, but no longer than Config.Deadline.
func (r *Repairer) Observe(ctx context.Context, v meta.Version, states map[int]state.ShardState) {
	others, good := r.doubtful(v, states)
	if len(others) == 0 {
		return
	}
	answers := make(chan error, len(others))
	for _, n := range others {
		began := r.tasks.Go(func() {
			ctx, cancel := context.WithTimeout(r.tasks.Ctx, repairFor)
			defer cancel()
			answers <- r.cfg.Peers.AskRepair(ctx, n, state.ShardRef{Path: v.Path, Version: v.Number}) // its loop tries again
		})
		if !began {
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(r.cfg.Deadline, readWait))
	defer cancel()
	for range others {
		if good > r.rep.Quorum().K {
			return
		}
		select {
		case err := <-answers:
			if err == nil {
				good++
			}
		case <-ctx.Done():
			return
		}
	}
}

// doubtful returns the holders that did not show a good shard, and how many holders did. It
// returns none if nothing is lost or the repair is not urgent.
func (r *Repairer) doubtful(v meta.Version, states map[int]state.ShardState) (others []dsv.NodeID, good int) {
	anyLost := false
	for _, s := range states {
		anyLost = anyLost || s.Lost()
	}
	if !anyLost || r.rep.Age(r.rep.PartitionOf(v.Path.NS), v.ShareSetE) < onItsWay {
		return nil, 0
	}
	holders, err := r.rep.Holders(v.Path.NS)
	if err != nil {
		return nil, 0
	}
	left := 0 // holders that may have a good one
	for rank, h := range holders {
		if !r.cfg.Peers.Reachable(h) {
			continue
		}
		if !states[rank].Lost() {
			left++
		}
		if states[rank] == state.ShardGood {
			good++
		} else {
			others = append(others, h)
		}
	}
	if left > r.rep.Quorum().K+r.cfg.TriggerBuffer {
		return nil, 0
	}
	return others, good
}

// repairForRead makes one shard of this node again for a read, if it is lost.
func (r *Repairer) repairForRead(ctx context.Context, l state.ShardRef) error {
	select {
	case r.first <- struct{}{}:
		defer func() { <-r.first }()
	case <-time.After(readWait): // the read has ended, and requests that wait here would fill the link
		return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "this node is busy with other lost shards")
	}
	if err := r.rep.Health().Refusal(health.StopsApplying, health.DiskLow); err != nil {
		return err
	}
	h, ok, err := r.rep.Shards().DueForRepair(l)
	if err != nil || !ok {
		return err
	}
	if made, _ := r.repair(ctx, []state.MissingShard{h}); made == 0 {
		return dsv.E(dsv.KindUnavailable, dsv.CodeNotEnoughShards, "too few other holders have a good shard of this version")
	}
	return nil
}
