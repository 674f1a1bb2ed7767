package replica

import (
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// maxBehind is how long a node that has read the log once may be behind others.
const maxBehind = 5 * time.Second

// offsetDeadline is an offset that has to be reached by some time. The zero value is never missed.
type offsetDeadline struct {
	offset   int64
	deadline time.Time
}

// renew moves on to the offset next, with a new deadline, if the present offset is reached or none is set.
func (g *offsetDeadline) renew(reached, next int64, within time.Duration) {
	if g.deadline.IsZero() || reached >= g.offset {
		*g = offsetDeadline{next, time.Now().Add(within)}
	}
}

func (g offsetDeadline) missed(reached int64) bool {
	return !g.deadline.IsZero() && reached < g.offset && !time.Now().Before(g.deadline)
}

// electorate is who votes on the state of one partition. In the control topic all members count as holders.
type electorate struct {
	k       int
	holders int
	self    int // 1 if this node is a holder, and else 0
}

// comparison is what one partition knows of the copies of the other holders. It is guarded by partitionState.mu.
//
// The node is in sync while it misses none of applyDeadline, matchDeadline and agreeDeadline.
type comparison struct {
	last []*wire.PartitionStatus // their latest reports, which this node may have caught up with since

	// agreed is an offset at which k holders had this node's state. Until the state is confirmed, all but k-1 of those
	// that answered must have had it too.
	agreed int64
	// agreedByMost is an offset at which all but k-1 of the holders had this node's state.
	agreedByMost int64

	applyDeadline offsetDeadline // This node has to apply what k others have applied.
	matchDeadline offsetDeadline // It has to apply what all but k-2 of those that answer have applied.
	agreeDeadline offsetDeadline // agreed has to reach what this node has applied.

	begun       bool      // agreeDeadline has had its first target, which has no grace period.
	firstTarget int64     // The offset of that first target.
	gcHead      meta.Head // Once agreedByMost reaches this head, its clock E becomes the partition's confirmedE.
}

func (c *comparison) confirmed() bool { return c.begun && c.agreedByMost >= c.firstTarget }

// observe takes the statuses of the other holders that have answered, and reports whether they outvote this node.
// recognized reports whether the others know this store; it is called with p.mu held.
func (p *partitionState) observe(others []*wire.PartitionStatus, e electorate, recognized func() bool) (outvoted bool) {
	offsets := lists.Map(others, (*wire.PartitionStatus).GetOffset)
	p.mu.Lock()
	defer p.mu.Unlock()
	c := &p.comparison
	outvoted = p.vote(c.last, e) || p.vote(others, e)

	grace := maxBehind
	if len(c.last) < e.k-1 { // This node was alone, and may have lagged for any time.
		grace = 0
	}
	c.last = others
	p.peersOffset.Store(max(p.peersOffset.Load(), nthLargest(offsets, e.k)))
	c.applyDeadline.renew(p.head.Offset, nthLargest(offsets, e.k), maxBehind)
	if len(offsets) >= e.k-1 {
		least := nthLargest(offsets, len(offsets)-e.k+2)
		c.matchDeadline.offset = min(c.matchDeadline.offset, least) // One node may have lied.
		c.matchDeadline.renew(p.head.Offset, least, grace)
	}

	if !c.begun {
		// A new store may have read another log than the others, so they must confirm its JOIN first.
		c.agreeDeadline = offsetDeadline{p.head.Offset, time.Now()}
		c.firstTarget = p.head.Offset
		c.begun = recognized()
		if !c.begun {
			c.agreeDeadline.offset++ // Nobody can confirm an offset that is not applied.
		}
	}
	c.agreeDeadline.renew(c.agreed, p.head.Offset, 2*maxBehind)

	if c.agreedByMost >= c.gcHead.Offset {
		p.confirmedE.Store(c.gcHead.E)
		c.gcHead = p.head
	}
	return outvoted
}

// vote notes how far other holders share this node's state. It reports whether at least k have another state, and
// fewer the same. The caller holds p.mu.
func (p *partitionState) vote(others []*wire.PartitionStatus, e electorate) (outvoted bool) {
	var same []int64
	differ := 0
	for _, o := range others {
		at, differs := p.match(o)
		switch {
		case at < 0 || !sameGeneration(o.GetOffset(), p.head.Offset): // There is nothing to compare.
		case differs:
			differ++
		default:
			same = append(same, at)
		}
	}
	c := &p.comparison
	c.agreedByMost = max(c.agreedByMost, nthLargest(same, max(e.k, e.holders-e.k+1)-e.self))
	need := e.k - e.self
	if !c.confirmed() { // New stores can share a forged log.
		need = max(need, len(others)-e.k+1)
	}
	c.agreed = max(c.agreed, nthLargest(same, need))
	return differ >= e.k && differ > len(same)
}

// match compares the digests at the newest offset for which both nodes have one. at is -1 if there is no such
// offset. The caller holds p.mu.
func (p *partitionState) match(o *wire.PartitionStatus) (at int64, differs bool) {
	at, own, theirs := o.GetDigestOffset(), p.digests[o.GetDigestOffset()], o.GetDigest()
	if d := p.recent[uint64(o.GetOffset())%digestInterval]; d.offset == o.GetOffset() {
		at, own, theirs = d.offset, d.digest, o.GetHeadDigest()
	}
	var none [32]byte
	if own == none || len(theirs) != len(none) || [32]byte(theirs) == none {
		return -1, false
	}
	return at, [32]byte(theirs) != own
}

// outOfSync reports whether this node misses a deadline: it lacks records that enough others had applied some seconds
// ago, or has a state that too few others confirm. It cannot know then which shards it lacks.
func (p *partitionState) outOfSync() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := &p.comparison
	behind := c.applyDeadline.missed(p.head.Offset) || c.matchDeadline.missed(p.head.Offset)
	return behind || !p.stopped() && c.agreeDeadline.missed(c.agreed)
}

// behind reports whether this node lacks what k others had applied some seconds ago.
func (p *partitionState) behind() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.comparison.applyDeadline.missed(p.head.Offset)
}

// agreedOffset returns the newest offset at which enough other holders had this node's state.
func (p *partitionState) agreedOffset() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.comparison.agreed
}

// nthLargest sorts list and returns its nth largest element, or -1 if it has fewer than n.
func nthLargest(list []int64, n int) int64 {
	if len(list) < n {
		return -1
	}
	slices.Sort(list)
	return list[len(list)-n]
}
