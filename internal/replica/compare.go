package replica

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/wire"
)

// Nodes compare their copies every second, since Kafka may hold records back from one of them, or give it other
// ones. Only the owners of a partition count there. Decision 26 has the rule, and tests/model/forks.pml its model.

// CanAuthenticate returns an error if this node may not check tokens: its copy of the settings has
// stopped while k others read on, or is older than those of k others. A token that was revoked would be
// valid here. Where all copies have stopped, none can be revoked, and the cluster goes on.
func (r *Replica) CanAuthenticate() error {
	b := r.behind.Load()
	if d := r.Diverged(commitlog.Control); d != "" && (b == nil || b.readOn >= r.cfg.Quorum.K || d == outvoted) {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeLogDiverged, Detail: "this node's copy of the settings no longer matches the log: " + d}
	}
	if err := r.LeftBehind(); err != nil && r.control.complete.Load() && !r.Lost() { // it still reads that log, and nobody else reads what it appends there
		return err
	}
	known := func(p *part) bool { return r.joined(p.id) || r.wasOwn(r.StoreOf(p.id, r.cfg.Node).ID) }
	untold := r.Filling() && !slices.ContainsFunc(r.parts, known) // others do not let it in yet, so they tell it nothing
	conf := r.ConfigOf(commitlog.Control)                         // a restore revokes the old tokens ahead of the CONFIG that has this node's new key
	unread := conf.Generation < r.cfg.Log.Generation() && (r.Filling() || r.checkMemberKey(*conf) != nil)
	if untold || unread {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, RetryAfter: time.Second, Detail: "this node has a new disk or key, and has not joined the cluster or read its tokens yet; use another node"}
	}
	if own := r.Tokens().Revision(); b != nil && (b.atStart > own && !r.control.complete.Load() || b.revision > own && time.Since(b.since) >= maxBehind) {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, RetryAfter: time.Second,
			Detail: "the tokens have changed, and this node cannot read the change from the log; use another node"}
	}
	return nil
}

// LeftBehind returns an error if k others have left the log of this node for a newer one.
func (r *Replica) LeftBehind() error {
	if r.oldLog.Load() {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeLogDiverged, Detail: "the others follow a newer log than this node, whose own log lines say what keeps it back. If they do not, and that log is on other brokers, correct log.brokers and restart this node"}
	}
	return nil
}

// CheckIsolation returns an error if this node may have missed a revocation; it is for requests that no holder judges. Once
// fewer than k-1 others have borne its settings out for a minute, it asks the log each time, for a second at most.
func (r *Replica) CheckIsolation() error {
	if b := r.behind.Load(); b == nil || b.cutOff.IsZero() || time.Since(b.cutOff) < time.Minute {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.life, time.Second)
	defer cancel()
	end, err := r.cfg.Log.EndOffset(ctx, commitlog.Control)
	if err == nil && r.Idle(0) >= time.Minute { // a leader that was deposed tells its old end, but takes no record. None goes into the control topic, which has no tail
		_, err = r.Barrier(ctx, 0)
	}
	closed := slices.ContainsFunc(r.all(), func(p *part) bool { return r.Ended(p.id) })
	if err == nil && r.Applied(commitlog.Control) >= end-1 && r.control.diverged.Load() == nil && !closed {
		return nil
	}
	return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "this node does not follow the log, and reaches too few others to know that the token still counts; use another node")
}

// maxBehind is how long a node that has read the log once may be behind others.
const maxBehind = 5 * time.Second

// behind says how many others read on in the settings, which revision others have, and since when this
// node has lacked what they have.
type behind struct {
	readOn   int
	hangs    bool   // this node's disk
	alone    bool   // and k others take writes
	revision uint64 // of k others
	atStart  uint64 // of n-w+1, or of k if that is fewer. It counts only until the log is read, so that liars cannot stop a node that runs
	since    time.Time
	cutOff   time.Time // since when; see CutOff
}

// HeardOf takes what other nodes say of their copies now.
func (r *Replica) HeardOf(from map[dsv.NodeID]*wire.Info) {
	conf, said := r.Config(), slices.Collect(maps.Values(from))
	for i, p := range r.compared() {
		voters := conf.Members
		if i < len(conf.Owners) {
			voters = conf.Owners[i]
		}
		var others []*wire.Position
		for _, m := range voters {
			if list := from[m].GetPositions(); i < len(list) {
				others = append(others, list[i])
			}
		}
		r.compare(p, others, len(voters), lists.Count(voters, func(m dsv.NodeID) bool { return m == r.cfg.Node }))
	}
	inLaterLog := func(at *wire.Position) bool { return at.GetOffset()/dsv.LogPlaces > int64(r.cfg.Log.Generation()) }
	if lists.Count(said, func(i *wire.Info) bool { return slices.ContainsFunc(i.GetPositions(), inLaterLog) }) >= r.cfg.Quorum.K {
		r.oldLog.Store(true)
	}
	revisions := lists.Map(said, func(i *wire.Info) int64 { return int64(i.GetSettings()) })
	b := behind{readOn: lists.Count(said, func(i *wire.Info) bool { return !i.GetSettingsStopped() }), since: time.Now()}
	toldBy := func(n int) uint64 {
		if revision := nthLargest(revisions, n); revision > r.cfg.Log.First() { // what an earlier log had beyond this one was given up
			return uint64(revision)
		}
		return 0
	}
	old, q := cmp.Or(r.behind.Load(), &behind{}), r.cfg.Quorum
	if b.hangs = r.hangs() != nil; b.hangs && old.hangs { // by the second time the others have noticed it too, if all disks hang
		b.alone = lists.Count(said, func(i *wire.Info) bool { return !i.GetSettingsStopped() && !i.GetStalled() }) >= q.K
	}
	b.revision, b.atStart = toldBy(q.K), max(old.atStart, toldBy(min(q.K, q.N-q.W+1)))
	if old.revision > r.Tokens().Revision() {
		b.revision, b.since = max(b.revision, old.revision), old.since
	}
	alike := func(i *wire.Info) bool { return len(i.GetPositions()) > 0 && i.GetSettings() <= r.Tokens().Revision() }
	if lists.Count(said, alike) < q.K-1 {
		b.cutOff = cmp.Or(old.cutOff, time.Now())
	}
	r.behind.Store(&b)
}

// outvoted stops a partition whose state k other nodes do not share.
var outvoted = "other nodes have another state at the same place, so this node has read other records than they"

// Outvoted reports whether a partition has stopped because k others have another state.
func (r *Replica) Outvoted(p dsv.Partition) bool { return r.part(p).diverged.Load() == &outvoted }

// goal is an offset that has to be reached by some time. The zero goal is never missed.
type goal struct {
	offset int64
	by     time.Time
}

// renew sets the next goal, if the present one is reached.
func (g *goal) renew(reached, next int64, within time.Duration) {
	if g.by.IsZero() || reached >= g.offset {
		*g = goal{next, time.Now().Add(within)}
	}
}

func (g goal) missed(reached int64) bool {
	return !g.by.IsZero() && reached < g.offset && !time.Now().Before(g.by)
}

// comparison is what a partition knows of the copies of other nodes.
type comparison struct {
	last    []*wire.Position // what they said last time; this node may have caught up with that since
	agreed  int64            // k owners had this node's state at this offset; until it is confirmed, all but k-1 of those that answered
	byMost  int64            // the same for all but k-1 of the owners; in the control topic, of the members
	first   int64            // toAgree's first goal
	toApply goal             // an offset that k of them have applied
	toMatch goal             // an offset that k-1 of them have not passed; it counts where few answer
	toAgree goal             // an offset that this node has applied
	toSweep meta.Head        // once byMost has reached it, its E becomes the partition's confirmedE
	begun   bool             // toAgree has had its first goal, which has no grace
}

func (c *comparison) confirmed() bool { return c.begun && c.byMost >= c.first }

// compare checks a partition against the positions of the other owners that have answered. self is 1 if this node is an owner, else 0.
func (r *Replica) compare(p *part, others []*wire.Position, owners, self int) {
	k, offsets := r.cfg.Quorum.K, lists.Map(others, (*wire.Position).GetOffset)
	lost := lists.Count(others, func(at *wire.Position) bool {
		return at.GetLost() && at.GetOffset()/dsv.LogPlaces == int64(r.cfg.Log.Generation()) // not of another log
	})
	p.mu.Lock()
	c := &p.others
	wrong := p.vote(c.last, k, owners, self) || p.vote(others, k, owners, self)
	grace := maxBehind
	if len(c.last) < k-1 { // it was alone, and may have lagged for any time
		grace = 0
	}
	c.last = others
	p.ahead.Store(max(p.ahead.Load(), nthLargest(offsets, k)))
	c.toApply.renew(p.head.Offset, nthLargest(offsets, k), maxBehind)
	if len(offsets) >= k-1 {
		least := nthLargest(offsets, len(offsets)-k+2)
		c.toMatch.offset = min(c.toMatch.offset, least) // one node may have lied
		c.toMatch.renew(p.head.Offset, least, grace)
	}
	if !c.begun { // this store may be new, and have read another log than the others: they must confirm its JOIN first
		c.toAgree, c.first = goal{p.head.Offset, time.Now()}, p.head.Offset
		if c.begun = p == r.control || r.joined(p.id) || r.wasOwn(r.StoreOf(p.id, r.cfg.Node).ID); !c.begun {
			c.toAgree.offset++ // which nobody can confirm
		}
	}
	c.toAgree.renew(c.agreed, p.head.Offset, 2*maxBehind)
	if c.byMost >= c.toSweep.Offset {
		p.confirmedE.Store(c.toSweep.E)
		c.toSweep = p.head
	}
	p.mu.Unlock()
	if lost >= k { // nobody can write there, and this node does not read the newest state
		r.stop(p, &lostElsewhere)
	} else if wrong {
		r.stop(p, &outvoted)
	}
}

// stop stops a partition because of what other nodes have, unless it has stopped already.
func (r *Replica) stop(p *part, why *string) {
	if p.diverged.CompareAndSwap(nil, why) {
		r.leaveEnded()
		r.cfg.Logger.Error("a partition of the log stops", "partition", p.id, "why", *why)
	}
}

// vote notes how far other owners share this node's state. It reports whether k or more have another one, and
// fewer the same. The caller holds p.mu.
func (p *part) vote(others []*wire.Position, k, owners, self int) (wrong bool) {
	var same []int64
	differ := 0
	for _, o := range others {
		switch at, differs := p.match(o); {
		case at < 0, o.GetOffset()/dsv.LogPlaces != p.head.Offset/dsv.LogPlaces: // nothing to compare, or it follows another log
		case differs:
			differ++
		default:
			same = append(same, at)
		}
	}
	c, need := &p.others, k-self
	if c.byMost = max(c.byMost, nthLargest(same, max(k, owners-k+1)-self)); !c.confirmed() { // new stores can share a false log
		need = max(need, len(others)-k+1)
	}
	c.agreed = max(c.agreed, nthLargest(same, need))
	return differ >= k && differ > len(same)
}

// nthLargest returns -1 if there are fewer than n.
func nthLargest(list []int64, n int) int64 {
	if len(list) < n {
		return -1
	}
	slices.Sort(list)
	return list[len(list)-n]
}

// match compares the digests at the newest offset for which both nodes have one, -1 if there is none. The
// caller holds p.mu.
func (p *part) match(o *wire.Position) (at int64, differs bool) {
	at, own, theirs := o.GetDigestOffset(), p.digests[o.GetDigestOffset()], o.GetDigest()
	if d := p.recent[uint64(o.GetOffset())%digestEvery]; d.offset == o.GetOffset() {
		at, own, theirs = d.offset, d.digest, o.GetHeadDigest()
	}
	if none := [32]byte{}; own == none || len(theirs) != len(none) || [32]byte(theirs) == none {
		return -1, false
	}
	return at, [32]byte(theirs) != own
}

// doubtful reports whether this node lacks records that enough others had applied some seconds ago, or has a
// state that too few others confirm. It cannot know then which shards it lacks.
func (p *part) doubtful() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.others.toApply.missed(p.head.Offset) || p.others.toMatch.missed(p.head.Offset) ||
		p.diverged.Load() == nil && p.others.toAgree.missed(p.others.agreed)
}

// Confirmed reports whether so many owners have confirmed this store's state that any k others include one of them.
// So no k nodes have versions that it has never heard of.
func (r *Replica) Confirmed() bool {
	return !slices.ContainsFunc(r.all(), func(p *part) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return !p.others.confirmed()
	})
}

// Current reports whether other nodes show that this one has the cluster's present state. That also holds
// while Kafka is away for all nodes, or has lost records that this one has.
func (r *Replica) Current() bool {
	return r.Stuck() == nil && (!r.Filling() || r.audited()) && !slices.ContainsFunc(r.all(), func(p *part) bool {
		p.mu.Lock()
		heard := len(p.others.last)
		p.mu.Unlock()
		return heard < r.cfg.Quorum.K-1 || p.doubtful() || p.diverged.Load() != nil && !r.Damaged(p.id)
	})
}

// Fresh reports whether this node has, within ten seconds, all that is in the log now. A leader that was deposed tells an old
// end, but takes no Barrier. So one must pass in each partition, or with spare only where something is staged: w holders have
// staged each write. A false log takes a Barrier too, so without spare others must confirm it. With spare a quiet log stays as it is. All partitions are tested at once: there may be a thousand, and Kafka may be far.
func (r *Replica) Fresh(spare bool) bool {
	ctx, cancel := context.WithTimeout(r.tasks.Ctx, 10*time.Second)
	defer cancel()
	ends := r.cfg.Log.Ends(ctx)
	test := func(p *part) bool {
		if p != r.control && (!spare || !p.index.empty()) {
			_, err := r.Barrier(ctx, p.id)
			agreed := func() int64 { p.mu.Lock(); defer p.mu.Unlock(); return p.others.agreed }
			for at := r.Applied(p.id); err == nil && !spare && agreed() < at; err = ctx.Err() {
				time.Sleep(50 * time.Millisecond)
			}
			return err == nil
		}
		end, told := ends[p.id]
		return told && r.cfg.Log.Gone() == "" && p.diverged.Load() == nil && r.await(ctx, p, end-1) == nil
	}
	fresh := make([]bool, len(r.all()))
	lists.AtOnce(r.all(), func(i int, p *part) { fresh[i] = spare && r.Ended(p.id) || test(p) })
	return !slices.Contains(fresh, false)
}

// Stalled reports whether this node acknowledges no writes for now: it cannot follow the log, or too few
// others have read a change of owners.
func (r *Replica) Stalled() bool {
	return r.cfg.Log.Down() || cmp.Or(r.Stuck(), r.CanAuthenticate()) != nil || r.ownersUnknown()
}

// compared returns the partitions in the order of Positions.
func (r *Replica) compared() []*part { return append(slices.Clip(r.parts), r.control) }

// Positions tells other nodes how far this one is in each partition, and then in the control topic.
func (r *Replica) Positions() (out []*wire.Position) {
	for _, p := range r.compared() {
		p.mu.Lock()
		head, at, digest := p.head, p.digestAt, p.digests[p.digestAt]
		p.mu.Unlock()
		if p.diverged.Load() != nil { // a partition that has stopped has no vote
			head.Digest, digest = [32]byte{}, [32]byte{}
		}
		out = append(out, &wire.Position{Partition: uint32(p.id), Offset: head.Offset, HeadDigest: head.Digest[:], DigestOffset: at, Digest: digest[:], Lost: r.Damaged(p.id)})
	}
	return out
}

// Differs reports whether another node has another state than this one at the same offset.
func (r *Replica) Differs(at *wire.Position) bool {
	id := dsv.Partition(at.GetPartition())
	if id != commitlog.Control && int(id) >= len(r.parts) {
		return false
	}
	p := r.part(id)
	p.mu.Lock()
	defer p.mu.Unlock()
	_, differs := p.match(at)
	return differs
}
