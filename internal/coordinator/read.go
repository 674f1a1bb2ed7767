package coordinator

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/peer"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// query is what a read asks of one secret, or of a namespace.
type query struct {
	path   dsv.Path // without a key for a namespace
	by     *Session
	verb   auth.Verb
	lookup func(store.Txn) (match, error) // finds the answer in a snapshot of this node's state
	value  bool                           // the value is wanted too
	fresh  bool                           // this node's state is recent enough; else the holders must confirm it

	hold     func(bytes int) error // counts the memory for shards and value before they take it; nil if the caller has
	share    int                   // the least that it takes of the caller's share
	onlySize int                   // > 0: rebuild only a value of this padded size
}

// match is what a lookup finds. Its err is an answer too: 404 or 410.
type match struct {
	version meta.Version
	err     error
}

// shareSet names the shards that the value is rebuilt from, zero where
// there is none.
func (m match) shareSet() dsv.ShareSet {
	if m.err != nil || m.version.Destroyed {
		return dsv.ShareSet{}
	}
	return m.version.ShareSet
}

// result is the end of a read.
type result struct {
	version  meta.Version
	value    dsv.Secret
	states   map[int]state.ShardState // what the holders said of their shards, by rank
	position dsv.Position
	pending  bool // a holder has named a write whose decision the read did not wait for, or one holder alone could hide a write
}

// quorumRead is one read under way. It asks holders for two things at once:
// shards to rebuild the value from, and proof that this node's state is the
// newest (see confirm).
type quorumRead struct {
	c         *Coordinator
	q         *query
	partition dsv.Partition
	holders   []dsv.NodeID
	k         int

	match           match
	offset          int64 // of the snapshot in which match was found
	applied         int64 // offset applied here before match was looked up
	ownersChangedAt int64 // the newest change of owners applied here before the holders were asked

	gathering *peer.Gathering
	shards    map[int][]byte // good ones, by rank
	states    map[int]state.ShardState
	failed    error // of a holder; a denial goes before any other
	ahead     error // a holder knows what this node's log does not have
	held      int   // bytes of value that were counted for the caller
	rounds    int   // how often the share set changed under this read

	confirmed bool  // match is the newest state, or as fresh as the query asks for
	replies   int   // holders that count for the proof
	decided   int64 // the largest offset that a holder has named: of a decision, or of a change of owners
	staged    map[dsv.TxID]struct{}
	unnamed   bool // a holder has more staged than it named
	pending   bool // see result
	behind    bool // a holder has a log or a store that this node does not know
}

// bytesPerByte is how much memory a read takes for each byte of its value: as a value, and in shards.
const bytesPerByte = 3

// notLooked is below every offset.
const notLooked = -2

// maxRounds bounds how often the share set may change under one read.
const maxRounds = 8

// read answers a query. With an error that is a 404 or 410, the result has the
// position.
func (c *Coordinator) read(ctx context.Context, q *query) (result, error) {
	p := c.rep.PartitionOf(q.path.NS)
	err := c.rep.Usable(p)
	if err == nil && q.verb != auth.Read { // any node answers HEAD alone
		err = c.rep.CheckIsolation()
	}
	if err != nil {
		return result{}, err
	}
	if _, err := c.rep.Tokens().Authenticate(q.by.Signer, time.Now().UnixMicro()); err != nil { // it may have waited for a position
		return result{}, err
	}
	holders, err := c.rep.Holders(q.path.NS)
	if err != nil {
		return result{}, err
	}
	r := c.newQuorumRead(q, holders)
	defer r.close()
	if q.path.Key.IsZero() && !q.fresh {
		r.applied = notLooked // that can take long, so it is done once, when the holders have answered
	} else if err := r.look(ctx); err != nil {
		return result{}, err
	}
	if up := lists.Count(holders, c.peers.Reachable); up < r.k && r.needsShards() { // no value can be rebuilt: fail fast
		return result{}, r.tooFew(up)
	}
	if size := max(r.shardSize(), q.share); size > 4<<10 { // the limit of a caller's requests bounds smaller ones
		release, err := acquireTransit(ctx, &c.reads, q.by, int64(size))
		if err != nil {
			return result{}, err
		}
		defer release()
	}
	return r.run(ctx)
}

func (c *Coordinator) newQuorumRead(q *query, holders []dsv.NodeID) *quorumRead {
	return &quorumRead{c: c, q: q, partition: c.rep.PartitionOf(q.path.NS), holders: holders, k: c.rep.Quorum().K, decided: -1,
		shards: make(map[int][]byte, 4), states: make(map[int]state.ShardState, 5), staged: map[dsv.TxID]struct{}{}, confirmed: q.fresh}
}

// close gives up the requests, and wipes the shards: k of them are the value.
func (r *quorumRead) close() {
	for _, s := range r.shards {
		clear(s)
	}
	clear(r.shards)
	if r.gathering != nil {
		r.gathering.Close()
	}
}

// look evaluates the query on a new snapshot.
func (r *quorumRead) look(ctx context.Context) error {
	r.applied = r.c.rep.Applied(r.partition)
	queue, free := r.q.by.Caller.ID, 0
	switch {
	case r.q.verb == auth.Watch:
		queue += " watches" // writers cause these scans, and must not hold up the token's other work
	case r.q.verb == auth.Read || !r.q.path.Key.IsZero():
		free = 4 // for the intervals of versions that were undeleted, or a short history
	}
	return r.c.view(ctx, queue, free, func(tx store.Txn) error {
		head, err := meta.ReadHead(tx, r.partition)
		if r.offset = head.Offset; err == nil {
			r.match, err = r.q.lookup(tx)
		}
		if more := r.match.version.PaddedSize - r.held; err == nil && more > 0 && r.q.hold != nil && r.needsShards() {
			r.held, err = r.held+more, r.q.hold(bytesPerByte*more)
		}
		return err
	})
}

// needsShards reports whether the answer has a value to rebuild.
func (r *quorumRead) needsShards() bool {
	return r.wantsValue() && !r.match.shareSet().IsZero()
}

// shardSize is about how many bytes of shard each holder sends.
func (r *quorumRead) shardSize() int {
	if !r.needsShards() {
		return 0
	}
	return r.match.version.PaddedSize / r.k
}

func (r *quorumRead) wantsValue() bool {
	return r.q.value && (r.q.onlySize == 0 || r.match.version.PaddedSize == r.q.onlySize)
}

func (r *quorumRead) run(ctx context.Context) (result, error) {
	if r.confirmed && !r.needsShards() {
		return r.result(dsv.Secret{})
	}
	began := time.Now()
	r.ask(ctx)
	var err error
	for err == nil {
		switch {
		case !r.confirmed && r.enough(began):
			err = r.confirm(ctx)
		case r.confirmed && !r.needsShards():
			return r.result(dsv.Secret{})
		case r.confirmed && len(r.shards) >= r.k:
			return r.combine()
		default:
			err = r.next(ctx)
		}
	}
	return result{}, err
}

// bearsLiar reports whether one of the replies may be false: any n-w+2 holders include two that have staged a write.
func (r *quorumRead) bearsLiar() bool { return r.replies >= len(r.holders)-r.c.rep.Quorum().W+2 }

// enough reports whether the replies can confirm a state. Where k bear no liar, as with four or seven nodes, they
// do if no other answers within a quarter of a second, unless one has shown that this node is behind.
func (r *quorumRead) enough(began time.Time) bool {
	if r.replies < r.k || r.bearsLiar() {
		return r.replies >= r.k
	}
	return !r.behind && (r.gathering.Left()+r.gathering.Outstanding() == 0 || time.Since(began) > time.Second/4)
}

func (r *quorumRead) result(value dsv.Secret) (result, error) {
	return result{version: r.match.version, value: value, states: r.states, pending: r.pending, position: dsv.Position{Partition: r.partition, Offset: r.offset}}, r.match.err
}

// tooFew is the error of a read that cannot be answered, with the holders that
// said nothing.
func (r *quorumRead) tooFew(have int) error {
	if err := r.noFallback(); err != nil {
		return err
	}
	e := &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotEnoughShards, Path: r.q.path.String(),
		Detail: "too few holders answered with a good shard", Have: have, Need: r.k, RetryAfter: time.Second, Err: r.failed}
	if why := dsv.AsError(r.failed); r.failed != nil && why.Code == dsv.CodeNotReady && !r.confirmed {
		e.Detail += ": " + why.Detail + ". If they only lag, consistency=local reads what they have"
	}
	for rank, h := range r.holders {
		if _, answered := r.states[rank]; !answered && (r.gathering != nil || !r.c.peers.Reachable(h)) {
			e.Silent = append(e.Silent, string(h))
		}
	}
	return e
}

// errOldLog refuses a read that needs the newest state.
var errOldLog = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeLogUnavailable, RetryAfter: time.Second,
	Detail: "the log was made anew, and this node does not follow the new one yet; use another node"}

// noFallback returns why a barrier in the log cannot replace the holders' answers, nil if it can.
func (r *quorumRead) noFallback() error {
	switch {
	case isDenial(r.failed):
		return r.failed
	case !r.confirmed:
		return r.ahead
	}
	return nil
}

func isDenial(err error) bool {
	k := dsv.KindOf(err)
	return err != nil && (k == dsv.KindDenied || k == dsv.KindUnauthenticated)
}
