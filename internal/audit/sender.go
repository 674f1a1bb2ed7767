package audit

// Each chain is kept on two disks. In each round, a node fetches the inventories of all members, and sends what the
// first two in the placement order lack. That order depends only on the members' names, so no member can draw copies to
// itself.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/base/lists"
)

const (
	// replicasPerChain is how many members keep each chain, its own node included.
	replicasPerChain = 2
	// sendInterval is the wait between two rounds.
	sendInterval = time.Second
	// idleInterval is that wait while everything is copied and nothing changes.
	idleInterval = 15 * time.Second
	// sendTimeLimit is how long a round goes on sending one chain to one member.
	sendTimeLimit = time.Second
	// partTimeout is how long a member has to store a part.
	partTimeout = 5 * time.Second
	// finishTimeout is how long a node that stops goes on sending.
	finishTimeout = 5 * time.Second
	// maxBacklog is how many records a node can expect to send in that time: about two files.
	maxBacklog = 10_000
	// refusalBackoff is how long a member is skipped after it has refused a chain.
	refusalBackoff = time.Minute
	// leaveRetryWindow is how long Leave makes further rounds for records that came late.
	leaveRetryWindow = time.Second
	// leaveDuration is how long a call of Leave stays in effect.
	leaveDuration = 30 * time.Second
)

// sender has the state of the rounds.
type sender struct {
	roundLock        limit.Queue // is held during a round, and guards the three maps
	unreachableSince map[dsv.NodeID]time.Time
	refusedAt        map[placement]time.Time
	checked          map[string]bool // the signatures of the heads that checkOwnHeads has checked

	started            atomic.Bool
	ended              atomic.Bool // the chain has its last record
	stale              atomic.Bool // a member has a chain that the last round did not know
	forked             atomic.Bool // see auditpb.Holding
	recordsArrivedLate atomic.Bool // records came during the last round of a node that leaves, so its copy is not marked complete
	backlog            atomic.Pointer[backlog]
	live               atomic.Pointer[map[ChainName]bool] // the chains to which members appended in the last round

	leavesUntil atomic.Int64                  // in microseconds
	urgent      chan struct{}                 // asks for a round now
	round       atomic.Pointer[chan struct{}] // is closed at the end of the next round that begins
}

type placement struct {
	chain  ChainName
	member dsv.NodeID
}

// backlog counts the records that no other member has.
type backlog struct {
	waiting uint64 // are being sent, or wait for an unreachable member
	refused uint64

	refusedSince time.Time // since when every round has left refused records
}

func (s *sender) init() {
	s.unreachableSince = map[dsv.NodeID]time.Time{}
	s.refusedAt = map[placement]time.Time{}
	s.checked = map[string]bool{}
	s.urgent = make(chan struct{}, 1)
	s.backlog.Store(&backlog{})
	s.live.Store(&map[ChainName]bool{})
	s.round.Store(new(make(chan struct{})))
}

func (s *sender) isLive(name ChainName) bool { return (*s.live.Load())[name] }

func (s *sender) leaving() bool {
	until := s.leavesUntil.Load()
	return until != 0 && time.Now().UnixMicro() < until
}

// awaitRound requests a round, and reports whether a complete one has run within the timeout.
func (s *sender) awaitRound(timeout time.Duration) bool {
	round := s.round.Load()
	signal(s.urgent)
	select {
	case <-*round:
		return true
	case <-time.After(timeout):
		return false
	}
}

// Replicate keeps a second copy of each chain on this node's disk at another member, until ctx is done.
func (l *Log) Replicate(ctx context.Context, cluster Cluster) {
	l.sender.started.Store(true)
	var r *round
	for trimmed, urgent := time.Now(), false; ctx.Err() == nil; {
		if urgent || l.sender.stale.Swap(false) || r == nil || r.isOutdated() {
			done := l.sender.round.Swap(new(make(chan struct{})))
			r = l.send(ctx, cluster)
			close(*done)
			if r != nil && time.Since(trimmed) > time.Minute {
				l.trimCopies(ctx, r.isExpired, r.isSurplus)
				trimmed = time.Now()
			}
		}
		select {
		case <-ctx.Done():
		case <-l.sender.urgent:
			urgent = true
		case <-time.After(sendInterval):
			urgent = false
		}
	}
}

// isOutdated reports whether another round may find something to do.
func (r *round) isOutdated() bool {
	newRecords := r.log.writer.chain.Load().Durable() != r.head
	newMembers := !slices.Equal(r.members, slices.Sorted(slices.Values(r.cluster.Members())))
	return newRecords || newMembers || r.unfinished || time.Since(r.began) >= idleInterval
}

// Leave prepares the removal of this node, after which nobody accepts its records. It returns how many records have no
// copy yet. Once those are few, Leaving is true for a while, so that no further ones are made.
func (l *Log) Leave() (uncopied uint64) {
	if l == nil {
		return 0
	}
	if uncopied := l.Status().Uncopied; uncopied > maxBacklog {
		return uncopied
	}
	l.sender.leavesUntil.Store(time.Now().Add(leaveDuration).UnixMicro())
	l.flush(anyWindow)
	for began := time.Now(); ; {
		if !l.sender.awaitRound(partTimeout) {
			return max(l.Status().Uncopied, 1)
		}
		// Requests that were under way end now, and their records may have come too late for that round.
		if !l.sender.recordsArrivedLate.Load() || time.Since(began) > leaveRetryWindow {
			return l.Status().Uncopied
		}
	}
}

// Leaving reports whether the node is about to be removed. It must take no requests then, and Record refuses shards.
func (l *Log) Leaving() bool { return l != nil && l.sender.leaving() }

// Finish writes the last records, and sends what the other members lack. Only Close may follow.
func (l *Log) Finish(cluster Cluster) {
	if !l.sender.started.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), finishTimeout)
	defer cancel()
	_, _ = l.storeHeads(ctx, nil, true) // On failure, the other members report the heads again.
	l.shutdownOnce.Do(l.shutdown)
	l.sender.ended.Store(true)
	for before := uint64(0); ; {
		r := l.send(ctx, cluster)
		if r == nil || r.backlog.waiting == 0 || r.backlog.waiting == before {
			return
		}
		before = r.backlog.waiting
	}
}

// round is one pass of replication, with the inventories of the other members.
type round struct {
	log     *Log
	cluster Cluster
	members []dsv.NodeID // sorted
	final   bool         // the node stops or leaves, so it waits for no unreachable member
	// inventories lacks the members that did not answer.
	inventories map[dsv.NodeID]*auditpb.Response

	began      time.Time
	head       chain.Head // of this node's own chain
	backlog    backlog
	unfinished bool // a member that is to keep a chain lacks some of it
}

// send makes one round. It returns nil if it could not begin.
func (l *Log) send(ctx context.Context, cluster Cluster) *round {
	s := &l.sender
	unlock, err := s.roundLock.Lock(ctx, "")
	if err != nil {
		return nil
	}
	defer unlock()
	if l.writer.chain.Load() == nil {
		return nil
	}
	ended := s.ended.Load()
	r := &round{log: l, cluster: cluster, members: slices.Sorted(slices.Values(cluster.Members()))}
	r.began = time.Now()
	r.final = ended || s.leaving()
	if r.final && l.writer.err() == nil {
		l.writer.awaitSync()
	}
	heads := r.fetchInventories(ctx)
	l.checkOwnHeads(cluster, heads)

	own := l.ownChain(cluster)
	r.head = own.chain.Durable()
	if r.final && own.chain.EndsAt(r.head) {
		own.bounds.CompleteAt = r.head.Sequence
	}
	orphans := slices.DeleteFunc(l.copies.all(), func(h *storedChain) bool { return r.isLive(h.name) || r.isExpired(h) })
	r.estimateBacklog(append(orphans, own))
	r.replicateChain(ctx, own, true)
	s.recordsArrivedLate.Store(r.final && l.writer.err() == nil && !own.chain.EndsAt(r.head))
	if s.recordsArrivedLate.Load() {
		signal(s.urgent) // The node may be removed before the next regular round.
	}
	for _, h := range orphans {
		r.replicateChain(ctx, h, false)
	}
	if r.backlog.refused > 0 {
		r.backlog.refusedSince = cmp.Or(s.backlog.Load().refusedSince, r.began)
	}
	s.backlog.Store(&r.backlog)
	l.saveOrigin()
	l.learnHeads(ctx, cluster, heads)
	return r
}

// estimateBacklog raises the backlog by the chains that no other member has at all. It runs before they are sent, since
// that may take a while.
func (r *round) estimateBacklog(chains []*storedChain) {
	s := &r.log.sender
	before := *s.backlog.Load()
	var alone uint64
	for _, h := range chains {
		has := func(member dsv.NodeID) bool { return r.holdingAt(member, h.name) != nil }
		if mine := h.holding(); mine.Last >= mine.Oldest && !slices.ContainsFunc(r.members, has) {
			alone += mine.Last - mine.Oldest + 1
		}
	}
	takes := func(member dsv.NodeID) bool { return r.inventories[member].GetTakesCopies() }
	if before.refused == 0 && alone > max(before.waiting, maxBacklog) && slices.ContainsFunc(r.members, takes) {
		s.backlog.Store(&backlog{waiting: alone})
	}
}

// fetchInventories gets the other members' inventories, and returns the heads in them.
func (r *round) fetchInventories(ctx context.Context) (heads []*auditpb.Head) {
	ctx, cancel := context.WithTimeout(ctx, headTimeout)
	defer cancel()
	s := &r.log.sender
	query := &auditpb.Inventory{Asker: r.log.ownName().Message()}
	request := &auditpb.Request{Question: &auditpb.Request_Inventory{Inventory: query}}
	responses := make([]*auditpb.Response, len(r.members))
	lists.Parallel(r.members, func(i int, member dsv.NodeID) {
		if member == r.log.cfg.Node {
			return
		}
		responses[i], _ = r.cluster.Query(ctx, member, request) // A member without a response counts as unreachable.
	})
	r.inventories = map[dsv.NodeID]*auditpb.Response{}
	live := map[ChainName]bool{}
	for i, member := range r.members {
		if responses[i] == nil {
			if s.unreachableSince[member].IsZero() {
				s.unreachableSince[member] = time.Now()
			}
			continue
		}
		delete(s.unreachableSince, member)
		r.inventories[member] = responses[i]
		heads = append(heads, responses[i].Heads...)
		if holdings := responses[i].Holdings; len(holdings) > 0 {
			live[ChainName{member, string(holdings[0].Name.GetChain())}] = true
		}
	}
	s.live.Store(&live)
	for p, at := range s.refusedAt {
		if time.Since(at) > refusalBackoff {
			delete(s.refusedAt, p)
		}
	}
	return heads
}

// isLive reports whether a chain's node answers, and may still append to it.
func (r *round) isLive(name ChainName) bool {
	response := r.inventories[name.Node]
	return r.log.sender.isLive(name) || response != nil && len(response.Holdings) == 0
}

func (r *round) holdingAt(member dsv.NodeID, name ChainName) *auditpb.Holding {
	return findHolding(r.inventories[member], name)
}

func findHolding(response *auditpb.Response, name ChainName) *auditpb.Holding {
	for _, h := range response.GetHoldings() {
		if NameOf(h.Name) == name {
			return h
		}
	}
	return nil
}

// placementOrder returns the members in the order in which they keep the chains of a node: that node and those after
// it. The chains of former members are spread by rendezvous hashing.
func (r *round) placementOrder(node dsv.NodeID) []dsv.NodeID {
	if i := slices.Index(r.members, node); i >= 0 {
		return slices.Concat(r.members[i:], r.members[:i])
	}
	score := func(member dsv.NodeID) []byte { return crypt.Sum([]byte(node + " " + member)) }
	return slices.SortedFunc(slices.Values(r.members), func(a, b dsv.NodeID) int { return bytes.Compare(score(a), score(b)) })
}

// waitsFor reports whether an unreachable member keeps its place in the placement order. The larger the chain, the
// longer waiting is cheaper than sending it elsewhere.
func (r *round) waitsFor(member dsv.NodeID, h *storedChain) bool {
	wait := min(time.Duration(5+h.chain.Extent().Files)*time.Second, 10*time.Minute)
	return !r.final && time.Since(r.log.sender.unreachableSince[member]) < wait
}

// replicateChain sends a chain to the members that should keep it, and adds to the backlog the records that none of them has.
func (r *round) replicateChain(ctx context.Context, h *storedChain, own bool) {
	s := &r.log.sender
	mine := h.holding()
	copied := max(mine.Oldest, 1) - 1
	replicas, others, refused := 0, 0, false
	for _, member := range r.placementOrder(h.name.Node) {
		response := r.inventories[member]
		switch {
		case replicas == replicasPerChain:
		case member == r.log.cfg.Node:
			replicas++
		case response == nil && r.waitsFor(member, h):
			r.unfinished = true
			replicas++
			others++
		case !response.GetTakesCopies():
		case !s.refusedAt[placement{h.name, member}].IsZero():
			refused = true
		default:
			last, err := r.sendTo(ctx, member, h, mine, own)
			if own && errors.Is(err, errDiverged) {
				s.forked.Store(true)
			}
			if errors.Is(err, errDiverged) || dsv.KindOf(err) == dsv.KindConflict {
				s.refusedAt[placement{h.name, member}] = time.Now()
				refused = true
				continue
			}
			copied = max(copied, last)
			r.unfinished = r.unfinished || last < mine.Last
			if err == nil || !r.final {
				replicas++
				others++
			}
		}
	}
	uncopied := mine.Last - min(mine.Last, copied)
	switch {
	case others > 0:
		r.backlog.waiting += uncopied
	case refused:
		r.backlog.refused += uncopied
	}
}

var errDiverged = errors.New("the copy has other records")

// sendTo sends a member the records that it lacks, for at most sendTimeLimit. It returns the sequence number up to
// which nothing remains to be sent.
func (r *round) sendTo(
	ctx context.Context, member dsv.NodeID, h *storedChain, mine *auditpb.Holding, own bool,
) (last uint64, _ error) {
	theirs := r.holdingAt(member, h.name)
	isAhead := own && theirs.GetLast() > mine.Last
	differs := theirs != nil && theirs.Last == mine.Last && !bytes.Equal(theirs.Hash, mine.Hash)
	if isAhead || differs {
		return 0, errDiverged
	}
	for began := time.Now(); time.Since(began) < sendTimeLimit; {
		last = theirs.GetLast()
		knowsBounds := theirs == nil || proto.Equal(joinBounds(theirs.Bounds, h.bounds), joinBounds(theirs.Bounds, nil))
		if last >= mine.Last && knowsBounds {
			break
		}
		part, err := h.chain.PartAfter(last)
		if err != nil {
			return last, err
		}
		if len(part.Frames) == 0 && knowsBounds { // The rest is damaged.
			return mine.Last, nil
		}
		head := r.log.witness.newestHeads()[h.name]
		if own {
			head = r.log.sign(r.head)
		}
		response, err := r.sendPart(ctx, member, &auditpb.Part{
			Head:   head,
			Name:   h.name.Message(),
			Bounds: h.bounds,
			Front:  part.Front,
			Key:    part.Key,
			First:  part.First,
			Frames: part.Frames,
			Hash:   part.Hash[:],
			Sender: string(r.log.cfg.Node),
		})
		if err != nil {
			return last, err
		}
		if response.Diverged {
			return 0, errDiverged
		}
		before := theirs
		theirs = findHolding(response, h.name)
		if proto.Equal(theirs, before) {
			break
		}
	}
	return theirs.GetLast(), nil
}

func (r *round) sendPart(ctx context.Context, member dsv.NodeID, part *auditpb.Part) (*auditpb.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, partTimeout)
	defer cancel()
	return r.cluster.Query(ctx, member, &auditpb.Request{Question: &auditpb.Request_Part{Part: part}})
}

// isExpired reports whether even the last record of a chain is past its retention. The last record of a complete chain
// proves that nothing is missing up to the node's next chain, so it stays until the beginning of that chain is past it
// too.
func (r *round) isExpired(h *storedChain) bool {
	l := r.log
	isOld := func(micros int64) bool { return time.Since(time.UnixMicro(micros)) > l.cfg.Keep+l.cfg.Keep/cutShare }
	mine := h.holding()
	if !isOld(mine.Newest) || !IsComplete(mine) {
		return isOld(mine.Newest)
	}
	if began, ok := r.nextBegan(mine); ok {
		return isOld(began)
	}
	node := h.name.Node
	mayReturn := node != l.cfg.Node && slices.Contains(r.members, node) && r.inventories[node] == nil
	return !mayReturn
}

// nextBegan returns when the same node's next chain began, if any member has that chain.
func (r *round) nextBegan(before *auditpb.Holding) (began int64, ok bool) {
	all := lists.Map(append(r.log.copies.all(), r.log.ownChain(r.cluster)), (*storedChain).holding)
	for _, response := range r.inventories {
		all = append(all, response.Holdings...)
	}
	for _, h := range all {
		if h.Name.GetNode() == before.Name.Node && h.Began > before.Began && (!ok || h.Began < began) {
			began, ok = h.Began, true
		}
	}
	return began, ok
}

// isSurplus reports whether this node's copy is no longer needed: the node only stood in for a member, and the members
// that should keep the chain have everything that the copy has.
func (r *round) isSurplus(h *storedChain) bool {
	mine := h.holding()
	order := r.placementOrder(h.name.Node)
	lacks := func(member dsv.NodeID) bool {
		theirs := r.holdingAt(member, h.name)
		if theirs == nil || theirs.Forked || theirs.Since > mine.Since {
			return true
		}
		same := theirs.Last == mine.Last && bytes.Equal(theirs.Hash, mine.Hash) && IsComplete(theirs) == IsComplete(mine)
		return !same && theirs.Last <= mine.Last
	}
	return !slices.ContainsFunc(order[:min(replicasPerChain, len(order))], lacks)
}
