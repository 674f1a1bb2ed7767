package replica

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	// pullInterval is how often the puller decides which partitions to pull, and how long it waits after a failed pull.
	pullInterval = 200 * time.Millisecond
	// firstPullAfter gives a starting node the time to connect to Kafka.
	firstPullAfter = 2 * time.Second
	// kafkaGrace is how long a Kafka that answers may take to deliver a record that k voters have.
	kafkaGrace = time.Second
	// pullTimeout bounds one pull, which may have to cross a slow link.
	pullTimeout = 5 * time.Second
	// shortPullWait is how long a voter may hold a pull that has no room for the records of some partition. It is also
	// the least time between two pulls that return no records.
	shortPullWait = 50 * time.Millisecond
	// maxAgreedBytes is how many bytes of records may wait for the applier before the puller asks for no more.
	maxAgreedBytes = 8 << 20
)

// Peers is what a replica asks of the other members.
type Peers interface {
	// Info asks a member about its copy.
	Info(context.Context, dsv.NodeID) (*wire.Info, error)
	// Pull returns a member's answer, which has a range for each one that was asked for, and the stores that the
	// member has proved on the connection.
	Pull(context.Context, dsv.NodeID, *wire.Pull) (*wire.Pulled, []dsv.StoreID, error)
}

// puller gets from other members the records that Kafka does not deliver to this node, and offers the feed those on
// which k of them agree. See docs/design/protocol-gossip.md.
type puller struct {
	*env
	tasks      *Tasks
	partitions *Partitions
	identity   *StoreIdentity
	health     *health.Monitor
	progress   *ProgressGossip

	active atomic.Bool // pulls is not empty; on a healthy node the feed checks nothing else

	mu      sync.Mutex
	pulls   map[dsv.Partition]*pull
	polling map[dsv.NodeID]bool // the voters for which pollVoter runs
}

func newPuller(e *env, tasks *Tasks, partitions *Partitions, identity *StoreIdentity, monitor *health.Monitor) *puller {
	return &puller{
		env:        e,
		tasks:      tasks,
		partitions: partitions,
		identity:   identity,
		health:     monitor,
		progress:   &ProgressGossip{partitions: partitions, received: map[dsv.Partition]peerProgress{}},
		pulls:      map[dsv.Partition]*pull{},
		polling:    map[dsv.NodeID]bool{},
	}
}

// pull is a partition that is being pulled.
type pull struct {
	tally
	voters   []dsv.NodeID
	statuses map[dsv.NodeID]pullStatus
	offered  offsetDeadline // by when Kafka must deliver the first agreed record
}

// run starts and ends the pulls until ctx ends.
func (pl *puller) run(ctx context.Context, peers Peers) {
	sleep.For(ctx, firstPullAfter)
	nextRecord := make([]offsetDeadline, len(pl.partitions.all))
	for sleep.UntilTick(ctx, pullInterval) {
		for i, p := range pl.partitions.all {
			if pl.needsPull(p, &nextRecord[i]) {
				pl.start(ctx, p, peers)
			} else {
				pl.stop(p)
			}
			pl.trackCutOff(p)
		}
	}
}

// needsPull reports whether other members may have records of p that Kafka does not deliver. nextRecord is the deadline
// for the next record while k voters are ahead. The caller keeps it between calls.
func (pl *puller) needsPull(p *partitionState, nextRecord *offsetDeadline) bool {
	if !pl.mayPull(p) {
		return false
	}
	applied := p.currentHead().Offset
	ahead, readers := pl.progress.summary(p.id)
	behind := max(ahead, p.peersOffset.Load()) > applied
	if behind {
		nextRecord.renew(applied, applied+1, kafkaGrace)
	} else {
		*nextRecord = offsetDeadline{}
	}
	if !pl.log.Unresponsive(p.id) {
		return nextRecord.missed(applied) && !pl.health.Has(health.StopsApplying)
	}
	return behind || max(readers, int(p.kafkaReaders.Load())) >= pl.quorum.K || pl.log.Suspended(p.id)
}

// mayPull reports whether p may take records from other members. A store that has never joined may not: it may have
// read only the start of the log, whose members and stores were replaced long ago.
func (pl *puller) mayPull(p *partitionState) bool {
	recognized := func(p *partitionState) bool { return pl.identity.recognized(p.id) }
	if !pl.partitions.hasLog(p) || pl.partitions.LogClosed(p.id) {
		return false
	}
	if p == pl.partitions.control {
		return slices.ContainsFunc(pl.partitions.data, recognized)
	}
	return recognized(p)
}

// start makes sure that p is pulled from each of its voters.
func (pl *puller) start(ctx context.Context, p *partitionState, peers Peers) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if pl.pulls[p.id] == nil {
		pl.pulls[p.id] = &pull{tally: tally{partition: p.id, k: pl.quorum.K}, statuses: map[dsv.NodeID]pullStatus{}}
		pl.pulls[p.id].restart(p.currentHead())
		pl.active.Store(true)
	}
	current := pl.current(p)
	for _, node := range current.voters {
		if !pl.polling[node] {
			pl.polling[node] = pl.tasks.Go(func() { pl.pollVoter(ctx, node, peers) })
		}
	}
	if len(current.agreed) > 0 { // Kafka's time to deliver them may be over.
		pl.log.Wake()
	}
}

func (pl *puller) stop(p *partitionState) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	delete(pl.pulls, p.id)
	pl.active.Store(len(pl.pulls) > 0)
}

// current returns the pull of p as of the applied records, members and stores, or nil. The caller holds pl.mu.
func (pl *puller) current(p *partitionState) *pull {
	current := pl.pulls[p.id]
	if current == nil {
		return nil
	}
	current.voters = pl.partitions.votersOf(p.id)
	checked := map[*voter]bool{}
	current.advance(p.currentHead(), func(v *voter) bool {
		if _, ok := checked[v]; !ok {
			checked[v] = pl.isEligible(current, v)
		}
		return checked[v]
	})
	return current
}

func (pl *puller) isEligible(in *pull, v *voter) bool {
	isCurrent := func(store dsv.StoreID) bool { return pl.identity.isCurrentOf(v.node, store[:]) }
	return slices.Contains(in.voters, v.node) && slices.ContainsFunc(v.stores, isCurrent)
}

// pollVoter pulls from one member, for as long as that member is a voter in a partition that is being pulled.
func (pl *puller) pollVoter(ctx context.Context, node dsv.NodeID, peers Peers) {
	for turn := 0; ctx.Err() == nil; turn++ {
		q := pl.nextRequest(node, turn)
		if q == nil {
			return
		}
		began := time.Now()
		call, cancel := context.WithTimeout(ctx, pullTimeout)
		answer, stores, err := peers.Pull(call, node, q)
		cancel()
		if err != nil {
			pl.forgetStatuses(node)
			sleep.For(ctx, pullInterval)
			continue
		}
		if !pl.handleResponse(&voter{node, stores}, q, answer) {
			sleep.For(ctx, shortPullWait-time.Since(began))
		}
	}
}

// nextRequest returns the next pull for a voter, or nil if pollVoter must end. The control topic comes first, and the
// other partitions take turns, because an answer may be full before it reaches the last.
func (pl *puller) nextRequest(node dsv.NodeID, turn int) *wire.Pull {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	waiting := 0
	for _, current := range pl.pulls {
		waiting += current.bytes
	}
	q := new(wire.Pull)
	wait := maxPullWait
	first := turn % len(pl.partitions.data)
	for _, p := range slices.Concat([]*partitionState{pl.partitions.control}, pl.partitions.data[first:], pl.partitions.data[:first]) {
		current := pl.current(p)
		if current == nil || !slices.Contains(current.voters, node) {
			continue
		}
		wanted := current.nextRange(node)
		if waiting > maxAgreedBytes {
			wanted.Limit = 0
		}
		if _, answered := current.statuses[node]; !answered || wanted.Limit == 0 {
			wait = shortPullWait
		}
		q.Ranges = append(q.Ranges, wanted)
	}
	if len(q.Ranges) == 0 {
		delete(pl.polling, node)
		return nil
	}
	q.WaitMs = uint32(wait.Milliseconds())
	return q
}

// handleResponse counts a voter's response to q, and reports whether that has brought new votes.
func (pl *puller) handleResponse(by *voter, q *wire.Pull, answer *wire.Pulled) (voted bool) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	for i, wanted := range q.Ranges {
		got := answer.Ranges[i]
		current := pl.current(pl.partitions.find(wanted.Partition))
		if current == nil || !pl.isEligible(current, by) {
			continue
		}
		current.statuses[by.node] = pullStatusOf(wanted, got)
		records := got.Records[:min(len(got.Records), int(wanted.Limit))]
		before := len(current.agreed)
		current.cast(by, wanted.From, records)
		voted = voted || len(records) > 0
		if len(current.agreed) > before {
			pl.log.Wake()
		}
	}
	return voted
}

// offer returns the agreed records that follow the applied ones, and that Kafka has had its time to deliver. Only the
// feed calls it, when the applier has applied all earlier records. What the feed does not use is offered again.
func (pl *puller) offer() []commitlog.Record {
	if !pl.active.Load() {
		return nil
	}
	pl.mu.Lock()
	defer pl.mu.Unlock()
	var records []commitlog.Record
	for _, p := range pl.partitions.all {
		current := pl.current(p)
		if current == nil || len(current.agreed) == 0 || !pl.mayPull(p) {
			continue
		}
		next := current.agreed[0].Offset
		current.offered.renew(next-1, next, kafkaGrace)
		late := !pl.log.Delivers(p.id) || current.offered.missed(next-1)
		if late && sameGeneration(next, pl.log.FirstOffset()) {
			records = append(records, lists.Map(current.agreed, func(r agreedRecord) commitlog.Record { return r.Record })...)
		}
	}
	return records
}

// claim takes an offered record in place of Kafka's, and reports whether the applier may have it.
func (pl *puller) claim(rec commitlog.Record) bool {
	p := pl.partitions.get(rec.Partition)
	return pl.log.Skip(rec, func() bool { return pl.lostInKafka(p) })
}
