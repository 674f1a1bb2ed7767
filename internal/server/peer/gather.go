package peer

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/server/replica"
)

// Reply is one holder's answer to a Gather, or why there is none.
type Reply struct {
	Node   dsv.NodeID
	Rank   int
	Answer replica.Answer
	Err    error
}

// Gathering asks the holders of one key. Start and More send the requests, Next returns the
// replies. One goroutine uses it and ends it with Close.
type Gathering struct {
	ShardSize int // bytes of the shards that each holder is asked for; set it before More

	peers   *Peers
	ctx     context.Context
	req     replica.FetchRequest
	proof   Proof
	holders []dsv.NodeID
	queue   []int      // ranks not asked yet, in the order of asking
	open    int        // holders that were asked and have not replied
	own     *Reply     // of this node, until it is taken
	replies chan Reply // of the others
	giveUp  []GiveUp   // by rank, until the reply is taken
	timer   *time.Timer
	closed  atomic.Bool

	hedge  time.Duration
	ranked bool // only the winners of earlier races were asked
	race   *race
}

// race collects the first replies of a Gathering for the ranking.
type race struct {
	began    time.Time
	need     int
	starters []int // ranks
	winners  []dsv.NodeID
}

// A read ends with k answers, or when its caller hangs up, and the others are still on their way. A holder that
// owes one caller more than maxOwed bytes of those is not asked for him until they have come. Else they would
// fill a slow link, on which the writes of everybody wait.
const (
	maxOwed    = 1 << 20
	answerSize = 1 << 10 // counted for each answer, beside its shard
)

// debt names what the holder of a rank owes this caller, in Peers.owed. A node id has no space.
func (g *Gathering) debt(rank int) string {
	if g.proof.Caller == nil {
		return string(g.holders[rank])
	}
	return string(g.holders[rank]) + " " + g.proof.Caller.ID
}

// Gather prepares to ask holders: this node first if it is one, then holders that are
// connected and have all their shards, then the rest, each in rank order. More asks them.
func (p *Peers) Gather(ctx context.Context, holders []dsv.NodeID, q replica.FetchRequest, proof Proof) *Gathering {
	proof.Span = proof.Span.Child(spanGather)
	g := &Gathering{peers: p, ctx: ctx, req: q, proof: proof, holders: holders, giveUp: make([]GiveUp, len(holders)), hedge: minHedge,
		replies: make(chan Reply, len(holders)), queue: make([]int, 0, len(holders))}
	var rest []int
	for i, h := range holders {
		switch {
		case h == p.self:
			g.queue = slices.Insert(g.queue, 0, i)
		case p.pool.Connected(h) && !p.lacks(h):
			g.queue = append(g.queue, i)
		default:
			rest = append(rest, i)
		}
	}
	g.queue = append(g.queue, rest...)
	return g
}

func (p *Peers) lacks(n dsv.NodeID) bool {
	lacks, _ := p.lacking.Load(n)
	return lacks == true
}

// Prefer moves the holders for which f is true to the front of those not asked, unless they are busy
// making their shards again.
func (g *Gathering) Prefer(f func(rank int) bool) {
	front, back := make([]int, 0, len(g.queue)), []int{}
	for _, r := range g.queue {
		if f(r) && !g.peers.lacks(g.holders[r]) {
			front = append(front, r)
		} else {
			back = append(back, r)
		}
	}
	g.queue = append(front, back...)
}

// Start asks the holders for a read that needs so many replies: one more, unless it is known which answer first.
func (g *Gathering) Start(need int) {
	if hedge, ok := g.peers.ranking.sort(g.queue, g.holders, need); ok {
		g.ask(need)
		g.hedge = hedge
		g.ranked = true
		return
	}
	g.race = &race{began: time.Now(), need: need}
	g.race.starters = g.ask(need + 1)
}

// Hedge returns how long to wait for a reply before the other holders are asked.
func (g *Gathering) Hedge() time.Duration { return g.hedge }

// More asks up to n further holders. Those that owe too much are left for later, unless it is a probe.
func (g *Gathering) More(n int) {
	if g.ranked {
		g.ranked = false
		g.peers.ranking.discard()
	}
	g.ask(n)
}

// ask returns the ranks that it has asked.
func (g *Gathering) ask(n int) []int {
	now := make([]int, 0, n)
	g.queue = slices.DeleteFunc(g.queue, func(rank int) bool {
		if len(now) < n && (g.req.Probe || g.peers.owed.Of(g.debt(rank)) <= maxOwed) {
			now = append(now, rank)
		}
		return slices.Contains(now, rank)
	})
	g.open += len(now)
	for _, rank := range now {
		if g.holders[rank] == g.peers.self {
			defer g.askLocal(rank) // last: the others answer while this node reads its own
		} else {
			g.askRemote(rank)
		}
	}
	return now
}

func (g *Gathering) askLocal(rank int) {
	r := Reply{Node: g.peers.self, Rank: rank}
	if local := g.peers.serving.Load(); local != nil {
		span := g.proof.Span.Child(spanFetch)
		r.Answer, r.Err = g.peers.fetch(g.ctx, local, g.req, g.proof.Reader, g.peers.self)
		span.End(r.Err)
	} else {
		r.Err = errSealed
	}
	g.own = &r
}

func (g *Gathering) askRemote(rank int) {
	node := g.holders[rank]
	signed, err := g.peers.proof(g.proof, g.req.Path.NS, node)
	if err != nil {
		g.replies <- Reply{Node: node, Rank: rank, Err: err}
		return
	}
	kind, encode := byte(kindFetch), encodeFetch
	if len(g.req.Batch) > 0 {
		kind, encode = kindFetchBatch, encodeFetchBatch
	}
	g.giveUp[rank] = g.peers.pool.Go(node, kind, encode(g.req, signed), func(resp []byte, err error) {
		r := Reply{Node: node, Rank: rank, Err: err}
		if err == nil {
			r.Answer, r.Err = decodeAnswer(resp, g.ShardSize)
		}
		g.replies <- r // room for each holder
		if g.closed.Load() {
			g.wipe()
		}
	})
}

// Outstanding is how many asked holders have not replied.
func (g *Gathering) Outstanding() int { return g.open }

// Left is how many holders were not asked.
func (g *Gathering) Left() int { return len(g.queue) }

// Next waits for a reply, at most for hedge. ok is false if none
// came, all have come or ctx ended.
//
// This node's own reply comes first even if others were faster, so a read always learns that its own shard is lost.
func (g *Gathering) Next(ctx context.Context, hedge time.Duration) (Reply, bool) {
	if own := g.own; own != nil {
		g.own = nil
		g.taken(own)
		return *own, true
	}
	select { // a reply that is already here needs no timer
	case r := <-g.replies:
		g.taken(&r)
		return r, true
	default:
	}
	if g.Outstanding()+g.Left() == 0 {
		return Reply{}, false
	}
	if g.timer == nil {
		g.timer = time.NewTimer(hedge)
	} else {
		g.timer.Reset(hedge)
	}
	select {
	case r := <-g.replies:
		g.taken(&r)
		return r, true
	case <-g.timer.C:
	case <-ctx.Done():
	}
	return Reply{}, false
}

// taken notes a reply that Next returns.
func (g *Gathering) taken(r *Reply) {
	g.open--
	g.giveUp[r.Rank] = nil
	race := g.race
	if race == nil || r.Err != nil || r.Answer.State.Lost() || !slices.Contains(race.starters, r.Rank) {
		return
	}
	race.winners = append(race.winners, r.Node)
	if len(race.winners) == race.need {
		g.peers.ranking.record(race.winners, time.Since(race.began))
	}
}

// wipe overwrites the shards of the replies that nobody has taken.
func (g *Gathering) wipe() {
	for {
		select {
		case r := <-g.replies:
			r.Answer.Wipe()
		default:
			return
		}
	}
}

// Close gives up the requests that are outstanding. A reply that still comes is wiped.
func (g *Gathering) Close() {
	g.proof.Span.End(nil)
	p, size := g.peers, int64(answerSize+g.ShardSize) // g must not stay in memory: it has the caller's key
	for rank, giveUp := range g.giveUp {
		if giveUp == nil {
			continue
		}
		d := g.debt(rank)
		p.owed.Take(d, size, math.MaxInt64) // it is on its way, so it cannot be refused
		giveUp(func() { p.owed.Release(d, size) })
	}
	clear(g.giveUp)
	if g.own != nil {
		g.own.Answer.Wipe()
	}
	g.closed.Store(true)
	g.wipe()
}
