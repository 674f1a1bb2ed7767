package replica

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

const (
	// gcInterval is how often gcLoop checks all partitions.
	gcInterval = time.Second
	// idleThreshold is how long a partition has no record before a BARRIER moves its clock. One record moves the clock by no
	// more than that.
	idleThreshold = time.Duration(meta.MaxStep) * time.Microsecond

	// membersInterval is how often membersLoop checks all partitions.
	membersInterval = 200 * time.Millisecond
	// roundsPerTurn is how many rounds of membersLoop lie between the turns of two members.
	roundsPerTurn = int(time.Second / membersInterval)
)

// upkeep runs the periodic work that no request and no log record triggers.
type upkeep struct {
	env        *env
	db         *Database
	partitions *Partitions
	appender   *Appender
	shards     *Shards
	sync       *SyncMonitor
	applier    *applier
	scrubber   *scrubber
	evictor    *evictor
}

// gcLoop removes the remaining shards of destroyed versions, and staged transactions that can no longer commit. It
// also appends BARRIERs to quiet partitions: without records the log's clock stands still, and a staged transaction
// would never expire.
func (u *upkeep) gcLoop(ctx context.Context) {
	for sleep.For(ctx, gcInterval) {
		if err := u.shards.clearDestroyed(ctx); err != nil && ctx.Err() == nil {
			u.env.logger.Warn("shards of destroyed versions could not be removed; this node tries again", "err", err)
		}
		if err := u.evictor.evictKept(ctx, time.Now()); err != nil && ctx.Err() == nil {
			u.env.logger.Warn("shards that were kept for backups could not be removed; this node tries again", "err", err)
		}
		if err := u.shards.room.save(ctx); err != nil && ctx.Err() == nil {
			u.env.logger.Warn("this node could not store who writes the most, so a restart may forget some of it", "err", err)
		}
		for _, p := range u.partitions.data {
			if p.stopped() || u.applier.isBlocked() {
				continue
			}
			if err := u.shards.expireStaged(ctx, p); err != nil && ctx.Err() == nil {
				u.env.logger.Warn("expired staged shards could not be removed; this node tries again",
					"partition", p.id, "err", err)
			}
			if u.needsBarrier(p) || u.stuckBehind(p) {
				u.appender.nextBarrier(p.id) // Unlike a plain Append, this notices if the record takes the offset of a lost one.
			}
		}
	}
}

// needsBarrier reports whether this node should append a BARRIER now. It reports true only one time in three, so that not
// all nodes append one at once.
func (u *upkeep) needsBarrier(p *partitionState) bool {
	waiting := !u.shards.staged[p.id].empty() && u.partitions.Idle(p.id) >= idleThreshold
	return waiting && !u.env.log.Blocked(p.id) && rand.IntN(3) == 0
}

// stuckBehind reports whether the log gives this node no records, although k others have applied more of it. A
// barrier then shows whether the log has lost them.
func (u *upkeep) stuckBehind(p *partitionState) bool {
	behind := p.caughtUp.Load() && u.partitions.Applied(p.id) < p.peersOffset.Load()
	return behind && u.partitions.Idle(p.id) >= gcInterval && !u.sync.leftBehind()
}

// membersLoop finishes membership changes. It looks for the missing shards in partitions where this node got a rank,
// and appends a CONFIG to the partitions that an interrupted dsvctl has not reached.
func (u *upkeep) membersLoop(ctx context.Context) {
	late := make([]int, len(u.partitions.data)) // for how many rounds each partition has had an older CONFIG than the control topic
	for sleep.UntilTick(ctx, membersInterval) {
		for _, p := range u.partitions.data {
			err := u.scrubber.scrubNewRank(ctx, p)
			newest, own := u.partitions.ConfigOf(u.partitions.control.id), u.partitions.ConfigOf(p.id)
			outdated := p.caughtUp.Load() && own.Epoch > 0 && own.Epoch < newest.Epoch
			if err == nil && outdated {
				late[p.id]++
				if hasTurn(newest.Members, u.env.node, late[p.id]) {
					err = u.appendNextConfig(p.id, own.Epoch)
				}
			} else {
				late[p.id] = 0
			}
			if err != nil && ctx.Err() == nil {
				u.env.logger.Warn("a change of the members is not complete yet; this node tries again",
					"partition", p.id, "err", err)
			}
		}
	}
}

// hasTurn reports whether a round of membersLoop is that of node. Each second belongs to one member.
func hasTurn(members []dsv.NodeID, node dsv.NodeID, round int) bool {
	cycle := roundsPerTurn * (1 + len(members))
	return round%cycle == roundsPerTurn*(1+slices.Index(members, node))
}

// appendNextConfig copies the CONFIG that follows epoch from the control topic to a partition.
func (u *upkeep) appendNextConfig(p dsv.Partition, epoch uint64) error {
	all, err := Read(u.db, control.Configs)
	if err != nil || int(epoch) >= len(all) {
		return err
	}
	return u.appender.Append(p, &metapb.Record{Body: &metapb.Record_Config{Config: all[epoch]}}, nil)
}
