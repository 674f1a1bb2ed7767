package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// pullStatusTTL is how long a voter's response counts as evidence that this node keeps up.
const pullStatusTTL = 3 * time.Second

// Why a node that does not read Kafka cannot keep up through its peers.
var (
	errTooFewVoters = errors.New("too few other nodes read Kafka and send it their records")
	errEvicted      = errors.New("the other nodes no longer have the records that it lacks in memory")
	errPullsLag     = errors.New("the records of the other nodes come too slowly, or differ")
)

// errThroughPeers is the cause of health.LogThroughPeers.
var errThroughPeers = errors.New("this node cannot read from Kafka, and gets the log from the other nodes instead; they also handle the writes")

// pullStatus summarizes a voter's last response for one partition.
type pullStatus struct {
	at       time.Time
	evicted  bool
	supplies bool // it reads Kafka at or past this node's offset, and can send what follows
}

func pullStatusOf(wanted *wire.PullRange, got *wire.PulledRange) pullStatus {
	return pullStatus{
		at:       time.Now(),
		evicted:  got.Evicted,
		supplies: got.ReadsKafka && !got.Evicted && got.Applied >= wanted.From-1,
	}
}

// forgetStatuses notes that a pull from a voter has failed. Its votes stay.
func (pl *puller) forgetStatuses(node dsv.NodeID) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	for _, current := range pl.pulls {
		delete(current.statuses, node)
	}
}

// obstacle returns nil if p keeps up through the peers, and otherwise why it does not.
func (pl *puller) obstacle(p *partitionState) error {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	current := pl.pulls[p.id]
	if current == nil {
		return errTooFewVoters
	}
	var supplying, evicted int
	for _, node := range current.voters {
		switch answer := current.statuses[node]; {
		case time.Since(answer.at) > pullStatusTTL:
		case answer.supplies:
			supplying++
		case answer.evicted:
			evicted++
		}
	}
	switch {
	case supplying+evicted < pl.quorum.K:
		return errTooFewVoters
	case supplying < pl.quorum.K:
		return errEvicted
	case p.behind():
		return errPullsLag
	}
	return nil
}

// lostInKafka reports whether p must stop if Kafka does not confirm its pulled records: it does not keep up, and a
// voter has found a loss too, or the log is trimmed past them. Otherwise it stays suspended, which hides no loss.
func (pl *puller) lostInKafka(p *partitionState) bool {
	trimmed := pl.log.LastBegin(p.id) > p.currentHead().Offset+1
	return (trimmed || p.lossReported.Load()) && pl.obstacle(p) != nil
}

// Stalled reports whether a member says that it acknowledges no writes. One that pulls does acknowledge them. Such a
// member sets Info.Stalled all the same, because nodes of release 0.6 would otherwise count it as a reader of Kafka.
func Stalled(report *wire.Info) bool { return report.GetStalled() && !report.GetThroughPeers() }

// Pulling reports whether a partition keeps up through the peers, while this node cannot read it from Kafka or
// append to it.
func (f *Freshness) Pulling(p dsv.Partition) bool {
	return f.puller.active.Load() && f.env.log.Unresponsive(p) && f.puller.obstacle(f.partitions.get(p)) == nil
}

// throughPeers reports whether some partitions are Pulling, and Kafka serves all the others.
func (f *Freshness) throughPeers() bool {
	pulling := func(p *partitionState) bool { return f.Pulling(p.id) }
	stuck := func(p *partitionState) bool { return f.env.log.Unresponsive(p.id) && !f.Pulling(p.id) }
	return slices.ContainsFunc(f.partitions.all, pulling) && !slices.ContainsFunc(f.partitions.all, stuck)
}

// trackCutOff notes since when p gets records neither from Kafka nor from the peers, although k voters read it from
// Kafka. It relies only on what they report over the peer connections, because gossip can be forged.
func (pl *puller) trackCutOff(p *partitionState) {
	starved := p.behind() && pl.partitions.Idle(p.id) >= maxBehind && !pl.health.Has(health.StopsApplying)
	alone := (starved || pl.log.Unresponsive(p.id)) && int(p.kafkaReaders.Load()) >= pl.quorum.K
	if alone && !p.stopped() && pl.obstacle(p) != nil {
		p.cutOffSince.CompareAndSwap(nil, new(time.Now()))
	} else {
		p.cutOffSince.Store(nil)
	}
}

// detectCutOff waits maxBehind, because the nodes find a new leader in Kafka at different moments.
func (pl *puller) detectCutOff() *health.Finding {
	for _, p := range pl.partitions.all {
		since := p.cutOffSince.Load()
		if since == nil || time.Since(*since) < maxBehind {
			continue
		}
		if why := pl.obstacle(p); why != nil {
			return health.LogCutOff.Newf("this node gets no records from Kafka, and cannot get the log from the other nodes either (%w)", why)
		}
	}
	return nil
}
