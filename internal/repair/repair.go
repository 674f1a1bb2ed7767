package repair

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store/state"
)

// Config configures a Repairer.
type Config struct {
	// These are parts of the node's replica.
	Member     replica.Member
	Health     *health.Monitor
	Database   *replica.Database
	Partitions *replica.Partitions
	Shards     *replica.Shards
	Repairs    *replica.Repairs
	Inspector  *replica.Inspector

	Peers         *peer.Peers
	TriggerBuffer int // see the package comment
	Logger        *slog.Logger
}

// Repairer repairs the missing shards of one node.
type Repairer struct {
	cfg        Config
	member     replica.Member
	health     *health.Monitor
	db         *replica.Database
	partitions *replica.Partitions
	shards     *replica.Shards
	repairs    *replica.Repairs
	inspector  *replica.Inspector

	tasks     *replica.Tasks
	started   time.Time
	readSlots chan struct{} // a semaphore that limits the repairs for reads to maxReadRepairs

	requests requests           // what this node's reads ask of the holders
	inFlight singleflight.Group // by version, because several nodes may ask for the same shard at once

	deprioritized sync.Map // helpers to try last: their last response was absent, slow or wrong

	sizeShift atomic.Int32 // how many times the size of a request is halved; see adaptToLatency

	Done, Failed atomic.Int64                       // repairs of this node's shards since its start
	unreadable   []atomic.Pointer[unreadableShards] // shards that no helpers could repair, by partition, as of its last scan
}

const (
	readWait            = 50 * time.Millisecond // how long a read waits for the repair that it began
	repairTimeout       = 10 * time.Second      // bounds the work for one page of shards
	maxReadRepairs      = 8
	lateShardGrace      = 2 * time.Second  // how long after its COMMIT a missing shard may still arrive
	unrepairableBackoff = 24 * time.Hour   // the wait after no choice of helpers could repair a shard
	noStoreBackoff      = 10 * time.Minute // the same while a holder has no store: it may come back with a new key
)

// New returns a Repairer. Call Start to begin the background loop, and Close to stop all work.
func New(cfg Config) *Repairer {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	r := &Repairer{
		member:     cfg.Member,
		health:     cfg.Health,
		db:         cfg.Database,
		partitions: cfg.Partitions,
		shards:     cfg.Shards,
		repairs:    cfg.Repairs,
		inspector:  cfg.Inspector,

		cfg:       cfg,
		tasks:     replica.NewTasks(),
		started:   time.Now().Truncate(time.Microsecond),
		readSlots: make(chan struct{}, maxReadRepairs),
	}
	r.unreadable = make([]atomic.Pointer[unreadableShards], r.partitions.Count())
	r.requests = requests{tasks: r.tasks, send: cfg.Peers.RequestRepair, queues: map[dsv.NodeID]*queue{}}
	return r
}

// Start begins to repair the missing shards.
func (r *Repairer) Start() { r.tasks.Go(r.loop) }

// Close ends all work.
func (r *Repairer) Close() { r.tasks.Close() }

// RepairForRead repairs this node's shard of one version on behalf of a read, if that shard is missing.
func (r *Repairer) RepairForRead(ctx context.Context, ref state.ShardRef) error {
	select {
	case r.readSlots <- struct{}{}:
		defer func() { <-r.readSlots }()
	case <-time.After(readWait): // The read has ended, and requests that wait here would clog the connection.
		return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "this node is busy with other lost shards")
	}
	if err := r.health.Refusal(health.StopsApplying, health.DiskLow); err != nil {
		return err
	}
	_, err, _ := r.inFlight.Do(fmt.Sprint(ref.Path, ":", ref.Version), func() (any, error) { return nil, r.repairIfDue(ctx, ref) })
	return err
}

func (r *Repairer) repairIfDue(ctx context.Context, ref state.ShardRef) error {
	m, ok, err := r.repairs.DueForRepair(ref)
	if err != nil || !ok {
		return err
	}
	if repaired, _ := r.repair(ctx, []state.MissingShard{m}); repaired == 0 {
		return dsv.E(dsv.KindUnavailable, dsv.CodeNotEnoughShards, "too few other holders have a good shard of this version")
	}
	return nil
}
