package txn

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
)

const (
	// logCheckInterval is how often a write checks whether the log still responds.
	logCheckInterval = 25 * time.Millisecond
	// sharedProbeTimeout is how long a write waits for the probes of other partitions than its own.
	sharedProbeTimeout = 500 * time.Millisecond
)

// errGoAlone dismisses a member that may succeed without the others.
var errGoAlone = errors.New("txn: the write has to go on alone")

// group takes attempts with the same holders as far as their COMMITs: it probes the log, sends one message to each
// holder, counts the acknowledgements, and appends one record to each partition. A lone write is a group of one, whose
// message is a plain PREPARE and whose record is a plain COMMIT.
//
// A group decides no outcome. In this package, its members are attempts, and not nodes.
type group struct {
	r    *Runner
	wake chan struct{} // is signaled when a member has a reply

	// deliverMu is held while a reply is delivered, so that the group sees it for all members or for none. Then they get
	// ready together, and share a record.
	deliverMu sync.Mutex

	// mu also guards the state of the members. The group holds it from the check that an attempt is a member until it
	// has noted what it sent for it. So an attempt that has left knows all that was sent, and nothing more will be.
	mu sync.Mutex
	// members are in the order in which they came, which is their order in the log. The slice is replaced, and never
	// changed in place, so a loop over it may remove members.
	members []*attempt
	shared  bool               // it has started with several members
	stop    context.CancelFunc // ends run; nil before the start
}

func newGroup(r *Runner) *group { return &group{r: r, wake: make(chan struct{}, 1)} }

// add hands an attempt over to a group that has not started.
func (g *group) add(a *attempt) {
	g.mu.Lock()
	defer g.mu.Unlock()
	a.dismissed = make(chan error, 1)
	a.group.Store(g)
	g.members = append(g.members, a)
}

// start runs the group in the background, and returns its members.
func (g *group) start() []*attempt {
	g.mu.Lock()
	defer g.mu.Unlock()
	members := g.members
	if len(members) == 0 {
		return nil
	}
	var partitions []dsv.Partition
	for _, a := range members {
		if a.step == stepNew {
			a.step = stepProbing
			a.phases.enter(phasePrepare)
		}
		if a.step == stepProbing && !slices.Contains(partitions, a.txid.Partition) {
			partitions = append(partitions, a.txid.Partition)
		}
	}
	ctx, stop := context.WithCancel(g.r.tasks.Ctx)
	g.stop = stop
	g.shared = len(members) > 1
	if !g.r.tasks.Go(func() { g.run(ctx, partitions) }) {
		g.dismiss(errStopped, members...)
	}
	return members
}

// run works until no member is left. partitions are those of the members, or none for an attempt that has sent its
// PREPAREs in an earlier group.
func (g *group) run(ctx context.Context, partitions []dsv.Partition) {
	if len(partitions) > 0 {
		// A staged write blocks reads of its secrets while the log is down. So nothing is staged without a sign that the
		// log takes records, and a write that is refused for its sake blocks no read (I18).
		g.prepare(g.probe(ctx, partitions))
	}
	// The ticks also count the acknowledgements again, since one of a new store counts once its JOIN is applied.
	ticks := time.Tick(logCheckInterval)
	for {
		g.advance()
		select {
		case <-g.wake:
		case <-ticks:
			g.checkLog()
		case <-ctx.Done():
			g.mu.Lock()
			defer g.mu.Unlock()
			g.dismiss(errStopped, g.members...)
			return
		}
	}
}

// probe returns nil once all the partitions are known to accept records.
func (g *group) probe(ctx context.Context, partitions []dsv.Partition) error {
	if g.shared {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, sharedProbeTimeout)
		defer cancel()
	}
	return g.r.prober.await(ctx, partitions...)
}

// prepare sends every holder the PREPAREs and its shards, unless the probe has failed.
func (g *group) prepare(probeErr error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case len(g.members) == 0:
		return
	case probeErr != nil:
		g.dismissForLog(probeErr, g.members...)
		return
	case len(g.members) > 1 && hook.FailPoint(hook.GroupBeforePrepare):
		g.dismiss(errGoAlone, g.members...)
		return
	}
	for _, a := range g.members {
		a.step = stepPreparing
	}
	if !g.shared && hook.FailPoint(hook.BeforePrepare) {
		return
	}
	first := g.members[0]
	for rank, holder := range first.holders {
		if rank == first.writeQuorum-1 && g.failsAmidPrepare() {
			break
		}
		if len(g.members) > 1 {
			g.prepareTogether(holder)
		} else {
			// Only the reply to a plain PREPARE says why a holder refuses.
			first.prepareAlone(rank)
		}
	}
	first.prepareLearners() // A write that has any goes alone.
	if !g.shared && hook.FailPoint(hook.AfterPrepare) {
		g.dismiss(first.timeoutError(), first)
	}
}

func (g *group) failsAmidPrepare() bool {
	if len(g.members) > 1 {
		return hook.FailPoint(hook.GroupAmidPrepare)
	}
	return hook.FailPoint(hook.AmidPrepare)
}

// advance counts the replies that have arrived. It commits the members that have a write quorum, and dismisses those
// that can no longer get one.
func (g *group) advance() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.deliverMu.Lock()
	arrived := lists.Map(g.members, func(a *attempt) int { return len(a.replies) })
	g.deliverMu.Unlock()

	var ready []*attempt
	for i, a := range g.members {
		a.countReplies(arrived[i])
		switch {
		case a.hasQuorum():
			// A holder acknowledges only what is on its disk, so w holders have the shards of what commits (I4).
			ready = append(ready, a)
		case a.missesQuorum():
			g.dismiss(a.refusal(), a)
		}
	}
	for _, same := range byPartition(ready) {
		g.commit(same)
	}
}

// byPartition splits attempts by their partition, and keeps their order.
func byPartition(attempts []*attempt) (out [][]*attempt) {
	for _, a := range attempts {
		i := slices.IndexFunc(out, func(others []*attempt) bool { return others[0].txid.Partition == a.txid.Partition })
		if i < 0 {
			i = len(out)
			out = append(out, nil)
		}
		out[i] = append(out[i], a)
	}
	return out
}

// commit appends the COMMITs of members of one partition, in order, and in as few records as their acknowledgements
// allow. That ends the group's work for them.
func (g *group) commit(ready []*attempt) {
	if !g.shared && hook.FailPoint(hook.AfterAcks) {
		g.dismiss(ready[0].timeoutError(), ready[0])
		return
	}
	commits := lists.Map(ready, func(a *attempt) *metapb.Commit {
		return &metapb.Commit{Prepare: a.prepare.Bytes, Preimage: a.preimage, Acks: a.tally.counted}
	})
	for len(ready) > 0 {
		record, n := meta.CommitRecord(commits)
		if err := g.appendRecord(ready[0].txid.Partition, record, n); err != nil {
			// An attempt whose earlier COMMIT was void stays, and tries again: it could only end with an unknown outcome.
			if !ready[0].commitSent() {
				g.dismissForLog(replica.LogError(err), ready...)
			}
			return
		}
		for _, a := range ready[:n] {
			a.step = stepCommitting
			a.phases.enter(phaseCommit)
			if g.shared {
				a.phases.current.SetGroupSize(n)
			}
		}
		if n == 1 && hook.FailPoint(hook.AfterCommit) || n > 1 && hook.FailPoint(hook.GroupAfterCommit) {
			g.dismissForLog(replica.ErrLogUnresponsive, ready...)
			return
		}
		g.remove(ready[:n]...)
		commits = commits[n:]
		ready = ready[n:]
	}
}

// appendRecord hands a record with n COMMITs to the log. After an error, it was not sent.
//
// Kafka's response is not awaited, since it cannot tell the outcome. Either the applier delivers each COMMIT's event to
// awaitOutcome, or that attempt ends with an unknown outcome.
func (g *group) appendRecord(p dsv.Partition, record *metapb.Record, n int) error {
	switch {
	case n == 1 && hook.FailPoint(hook.BeforeCommit):
		return nil // The COMMIT is lost on its way.
	case n > 1 && hook.FailPoint(hook.GroupBeforeCommit):
		return hook.ErrDropped
	}
	return g.r.appender.Append(p, record, nil)
}

// checkLog dismisses the members that would only wait for a log that has stopped responding.
func (g *group) checkLog() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, a := range g.members {
		if !a.commitSent() && g.r.log.Unresponsive(a.txid.Partition) {
			g.dismiss(replica.ErrLogUnresponsive, a)
		}
	}
}

// dismissForLog is dismiss for an error of the log. That may be due to another member's partition or to the size of a
// shared record, so only a write that has met it alone fails with it.
func (g *group) dismissForLog(cause error, members ...*attempt) {
	if g.shared {
		cause = errGoAlone
	}
	g.dismiss(cause, members...)
}

// dismiss removes members, and tells their goroutines why. The caller holds g.mu.
func (g *group) dismiss(cause error, members ...*attempt) {
	for _, a := range members {
		a.dismissed <- cause
	}
	g.remove(members...)
}

// remove takes those attempts out that are members, and ends a group that has none left. The caller holds g.mu.
func (g *group) remove(attempts ...*attempt) {
	g.members = slices.DeleteFunc(slices.Clone(g.members), func(a *attempt) bool { return slices.Contains(attempts, a) })
	if len(g.members) == 0 && g.stop != nil {
		g.stop()
	}
}
