package peer

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/replica"
)

// Reply is one holder's response to a Gathering, or the error that took its place.
type Reply struct {
	Node     dsv.NodeID
	Rank     int
	Response replica.FetchResponse
	Err      error
}

// Gathering fetches the shards of one key from its holders. Start and More send the requests, and Next returns the
// replies. It is for one goroutine, which must call Close.
type Gathering struct {
	ShardSize int // bytes of the shards that each holder is asked for; set it before More

	peers       *Peers
	ctx         context.Context
	req         replica.FetchRequest
	proof       Proof
	holders     []dsv.NodeID
	queue       []int         // ranks without a request yet, in the order in which they get one
	outstanding int           // requests without a reply
	localReply  *Reply        // this node's reply, until Next returns it
	replies     chan *Reply   // of the others
	abandon     []AbandonFunc // by rank, until Next returns the reply
	timer       *time.Timer
	closed      atomic.Bool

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

// A read ends with k responses, or when its caller hangs up, and abandons the responses that are still in flight. Once
// a holder has more than maxAbandonedBytes in flight for one caller, it gets no more requests for that caller until
// they have arrived. Otherwise they could saturate a slow connection, and delay everybody's writes.
const (
	maxAbandonedBytes = 1 << 20
	responseOverhead  = 1 << 10 // counted for each response, in addition to its shard
)

// quotaKey returns the key in Peers.abandonedBytes for this caller and the holder of a rank. The key is unambiguous,
// because a node id contains no space.
func (g *Gathering) quotaKey(rank int) string {
	if g.proof.Signer == nil {
		return string(g.holders[rank])
	}
	return string(g.holders[rank]) + " " + g.proof.Signer.ID
}

// Gather returns a Gathering that will ask the holders in this order: this node if it is one, then the holders that are
// connected and have all their shards, then the rest, each by rank. Nothing is sent before Start or More.
func (p *Peers) Gather(ctx context.Context, holders []dsv.NodeID, q replica.FetchRequest, proof Proof) *Gathering {
	proof.Span = proof.Span.Child(spanGather)
	g := &Gathering{peers: p, ctx: ctx, req: q, proof: proof, holders: holders, abandon: make([]AbandonFunc, len(holders)), hedge: minHedge,
		replies: make(chan *Reply, len(holders)), queue: make([]int, 0, len(holders))}
	var rest []int
	for i, h := range holders {
		switch {
		case h == p.self:
			g.queue = slices.Insert(g.queue, 0, i)
		case p.pool.Connected(h) && !p.missesShards(h):
			g.queue = append(g.queue, i)
		default:
			rest = append(rest, i)
		}
	}
	g.queue = append(g.queue, rest...)
	return g
}

func (p *Peers) missesShards(n dsv.NodeID) bool {
	lacks, _ := p.missingShards.Load(n)
	return lacks == true
}

// Prefer moves the holders for which f is true to the front of the queue, unless they are repairing their shards.
func (g *Gathering) Prefer(f func(rank int) bool) {
	front, back := make([]int, 0, len(g.queue)), []int{}
	for _, r := range g.queue {
		if f(r) && !g.peers.missesShards(g.holders[r]) {
			front = append(front, r)
		} else {
			back = append(back, r)
		}
	}
	g.queue = append(front, back...)
}

// Start sends the first requests of a read that needs the given number of replies. It sends one more than needed,
// unless the ranking knows which holders respond first.
func (g *Gathering) Start(need int) {
	if hedge, ok := g.peers.ranking.sort(g.queue, g.holders, need); ok {
		g.send(need)
		g.hedge = hedge
		g.ranked = true
		return
	}
	g.race = &race{began: time.Now(), need: need}
	g.race.starters = g.send(need + 1)
}

// Hedge returns how long to wait for a reply before the other holders are asked.
func (g *Gathering) Hedge() time.Duration { return g.hedge }

// More asks up to n further holders. It skips for now those that exceed maxAbandonedBytes, unless the request is a
// probe, which returns no shard.
func (g *Gathering) More(n int) {
	if g.ranked {
		g.ranked = false
		g.peers.ranking.discard()
	}
	g.send(n)
}

// send sends the request to up to n holders from the queue, and returns their ranks.
func (g *Gathering) send(n int) []int {
	sent := make([]int, 0, n)
	g.queue = slices.DeleteFunc(g.queue, func(rank int) bool {
		if len(sent) < n && (g.req.Probe || g.peers.abandonedBytes.Of(g.quotaKey(rank)) <= maxAbandonedBytes) {
			sent = append(sent, rank)
		}
		return slices.Contains(sent, rank)
	})
	g.outstanding += len(sent)
	for _, rank := range sent {
		if g.holders[rank] == g.peers.self {
			defer g.fetchLocal(rank) // last, so that the others work while this node reads its own shard
		} else {
			g.fetchRemote(rank)
		}
	}
	return sent
}

func (g *Gathering) fetchLocal(rank int) {
	r := Reply{Node: g.peers.self, Rank: rank}
	if local := g.peers.serving.Load(); local != nil {
		span := g.proof.Span.Child(spanFetch)
		r.Response, r.Err = local.Holder.FetchOwn(g.ctx, g.req, g.proof.Reader)
		span.End(r.Err)
	} else {
		r.Err = errSealed
	}
	g.localReply = &r
}

// fetchRemote sends the request to another node, which serves it in serveFetch. The reply arrives in g.replies.
func (g *Gathering) fetchRemote(rank int) {
	node := g.holders[rank]
	signed, err := g.peers.proofFor(g.proof, g.req.Path.NS, node)
	if err != nil {
		g.replies <- &Reply{Node: node, Rank: rank, Err: err}
		return
	}
	kind, encode := byte(kindFetch), encodeFetch
	if len(g.req.Batch) > 0 {
		kind, encode = kindFetchBatch, encodeFetchBatch
	}
	g.abandon[rank] = g.peers.pool.Go(node, kind, encode(g.req, signed), func(resp []byte, err error) {
		r := &Reply{Node: node, Rank: rank, Err: err}
		if err == nil {
			r.Response, r.Err = decodeFetchResponse(resp, g.ShardSize)
		}
		g.replies <- r // never blocks: there is a slot for each holder
		if g.closed.Load() {
			g.wipe()
		}
	})
}

// Outstanding returns how many requests have no reply yet.
func (g *Gathering) Outstanding() int { return g.outstanding }

// Remaining returns how many holders have not been asked.
func (g *Gathering) Remaining() int { return len(g.queue) }

// Next waits for a reply, at most for hedge. It returns false if none came in time, all have come, or ctx ended.
//
// This node's own reply comes first even if others were faster, so a read always learns that the local shard is
// missing.
func (g *Gathering) Next(ctx context.Context, hedge time.Duration) (Reply, bool) {
	if own := g.localReply; own != nil {
		g.localReply = nil
		g.onReply(own)
		return *own, true
	}
	select { // a reply that is already here needs no timer
	case r := <-g.replies:
		g.onReply(r)
		return *r, true
	default:
	}
	if g.Outstanding()+g.Remaining() == 0 {
		return Reply{}, false
	}
	if g.timer == nil {
		g.timer = time.NewTimer(hedge)
	} else {
		g.timer.Reset(hedge)
	}
	select {
	case r := <-g.replies:
		g.onReply(r)
		return *r, true
	case <-g.timer.C:
	case <-ctx.Done():
	}
	return Reply{}, false
}

// onReply updates the counts and the ranking for a reply that Next is about to return.
func (g *Gathering) onReply(r *Reply) {
	g.outstanding--
	g.abandon[r.Rank] = nil
	race := g.race
	if race == nil || r.Err != nil || r.Response.State.Lost() || !slices.Contains(race.starters, r.Rank) {
		return
	}
	race.winners = append(race.winners, r.Node)
	if len(race.winners) == race.need {
		g.peers.ranking.record(race.winners, time.Since(race.began))
	}
}

// wipe overwrites the shards of the replies that Next has not returned.
func (g *Gathering) wipe() {
	for {
		select {
		case r := <-g.replies:
			r.Response.Wipe()
		default:
			return
		}
	}
}

// Close abandons the outstanding requests. A reply that still comes is wiped.
func (g *Gathering) Close() {
	g.proof.Span.End(nil)
	p, size := g.peers, int64(responseOverhead+g.ShardSize) // the callbacks must not retain g, which has the caller's key
	for rank, abandon := range g.abandon {
		if abandon == nil {
			continue
		}
		d := g.quotaKey(rank)
		p.abandonedBytes.Take(d, size, math.MaxInt64) // no limit, since the response is in flight already
		abandon(func() { p.abandonedBytes.Release(d, size) })
	}
	clear(g.abandon)
	if g.localReply != nil {
		g.localReply.Response.Wipe()
	}
	g.closed.Store(true)
	g.wipe()
}
