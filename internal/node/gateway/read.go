package gateway

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// query is what a read asks of one secret, or of a namespace.
type query struct {
	path      dsv.Path // without a key for a namespace
	session   *Session
	verb      auth.Verb
	lookup    func(store.Txn) (match, error) // finds the answer in a snapshot of this node's state
	needValue bool                           // the read needs the value, and not only its metadata
	fresh     bool                           // this node's state is recent enough; else the holders must confirm it
	mounts    bool                           // it is about the mounts that begin with the namespace, and not about its secrets

	chargeMemory func(bytes int) error // charges the caller for the memory of shards and value; nil if that is done already
	minTransit   int                   // the least that the read counts against maxTransit, in bytes
	onlySize     int                   // if positive, only a value of this padded size is combined

	version      uint64      // if positive, the answer depends only on the version with this public number, and on labels
	ignoreStaged bool        // the answer may lack writes whose decision no holder that answers has applied
	onlyKeys     []dsv.Key   // narrow an end-to-end query about a namespace
	onlyVersions []uint64    // nil, or the version for each of onlyKeys; see e2e.Read.SkipPuts
	purpose      dsv.AuditOp // what the value is read for, if it is not returned to the caller
	needsNewest  func() bool // optional, for a comparison: see endsAtPending
}

// access returns the minimum access that the caller of a query needs.
func (q *query) access() Access {
	if q.mounts {
		return InMount(q.path.NS)
	}
	if q.path.Key.IsZero() {
		return AnyOnNamespace(q.verb, q.path.NS)
	}
	return OnSecret(q.verb, q.path)
}

// lookupNothing is the lookup of a query that only wants this node's state to be confirmed.
func lookupNothing(store.Txn) (match, error) { return match{}, nil }

// match is what a lookup finds. Its err (404 or 410) is a valid result too, and needs confirmation like any other.
type match struct {
	version meta.Version
	labels  dsv.Labels // only withLabels finds them
	err     error
}

// shareSet names the shards that the value is combined from. It is zero if there is no value.
func (m match) shareSet() dsv.ShareSet {
	if m.err != nil || m.version.Destroyed {
		return dsv.ShareSet{}
	}
	return m.version.ShareSet
}

// result is the outcome of a read.
type result struct {
	version   meta.Version
	labels    dsv.Labels
	value     dsv.Secret
	states    map[int]state.ShardState // what the holders reported of their shards, by rank
	position  dsv.Position
	pending   bool // see confirmation.pending
	undecided bool // see confirmation.undecided
	mayRemove bool // see confirmation.mayRemove
	lost      bool // the read has failed, although as many holders have answered as a write needs
}

// quorumRead is one read in progress. It asks the holders for two things at once: shards, which go to its
// combiner, and evidence that this node's state is the newest, which goes to its confirmation.
type quorumRead struct {
	secrets   *Secrets
	q         *query
	partition dsv.Partition
	holders   []dsv.NodeID
	k         int

	match   match
	offset  int64 // of the snapshot in which match was found; the response reports it
	applied int64 // what was applied here just before that snapshot, so at most offset; holders are compared with it
	charged int   // bytes of value that were charged to the caller

	request   replica.FetchRequest // what the holders were asked in this round
	gathering *peer.Gathering
	rounds    int   // how often the share set has changed under this read
	holderErr error // the error of one holder; a denial takes precedence
	aheadErr  error // set if a holder knows something that this node's log lacks

	confirmation
	shards combiner
}

// memoryPerValueByte is how many bytes of memory a read needs for each byte of its value, including the shards.
const memoryPerValueByte = 3

// noLookupYet is the value of quorumRead.applied before the first lookup. It is below every offset.
const noLookupYet = -2

// maxRounds bounds how often the share set may change under one read.
const maxRounds = 8

// maxSmallShard is the shard size up to which a read does not count against maxTransit. The limit on a caller's
// requests already bounds such reads.
const maxSmallShard = 4 << 10

// read answers a query: it looks up the version, confirms that it is the newest if the query needs that, and combines
// the value. The result has its position set even if the error is a 404 or 410.
//
// The first lookup only guesses which shards to ask for, so that one round trip can bring both the shards and the
// confirmation. See quorumRead.confirm for when it is repeated.
func (sec *Secrets) read(ctx context.Context, q *query) (result, error) {
	p := sec.partitions.PartitionOf(q.path.NS)
	err := sec.health.CanRead(p)
	// A node that may have missed a revocation refuses lists, histories and watches. The verb read is exempt: a value
	// needs other holders, which authorize the caller themselves, and any node may answer a HEAD alone.
	if err == nil && q.verb != auth.Read && !q.mounts {
		err = sec.freshness.CheckIsolation()
	}
	if err != nil {
		return result{}, err
	}
	if _, err := sec.authn.reauthorize(ctx, q.session, q.access()); err != nil { // The request may have waited for an offset.
		return result{}, err
	}
	holders, err := sec.partitions.Holders(q.path.NS)
	if err != nil {
		return result{}, err
	}
	r := sec.newQuorumRead(q, holders)
	defer r.close()
	if q.session.EndToEnd != nil {
		return r.runEndToEnd(ctx)
	}
	if q.path.Key.IsZero() && !q.fresh {
		r.applied = noLookupYet // A scan can take long, so it is done once, when the holders have answered.
	} else if err := r.lookup(ctx); err != nil {
		return result{}, err
	}
	reachable := lists.Count(holders, sec.peers.Reachable)
	if reachable < r.k && r.needsShards() {
		return result{}, r.notEnoughShardsError(reachable)
	}
	size := max(r.shardSize(), q.minTransit)
	if size > maxSmallShard {
		release, err := acquireTransit(ctx, &sec.readTransit, q.session, int64(size))
		if err != nil {
			return result{}, err
		}
		defer release()
	}
	res, err := r.run(ctx)
	r.auditFetch(err)
	res.lost = err != nil && r.valueLost(err)
	return res, err
}

// valueLost reports whether the read has failed because of the matched version's shards, and not because too few
// holders have answered in time.
func (r *quorumRead) valueLost(err error) bool {
	if !r.needsShards() || r.request.Set != r.match.shareSet() {
		return false
	}
	tooFew := len(r.shards.states) >= r.secrets.member.Quorum.W && r.shards.count() < r.k
	return tooFew || errors.Is(err, shard.ErrCorrupt)
}

func (sec *Secrets) newQuorumRead(q *query, holders []dsv.NodeID) *quorumRead {
	return &quorumRead{
		secrets:      sec,
		q:            q,
		partition:    sec.partitions.PartitionOf(q.path.NS),
		holders:      holders,
		k:            sec.member.Quorum.K,
		confirmation: confirmation{confirmed: q.fresh, decidedOffset: -1, staged: stagedWrites{}},
		shards:       newCombiner(),
	}
}

// close abandons the requests to the holders, and wipes the shards.
func (r *quorumRead) close() {
	r.shards.wipe()
	if r.gathering != nil {
		r.gathering.Close()
	}
}

// lookup evaluates the query on a new snapshot.
func (r *quorumRead) lookup(ctx context.Context) error {
	r.applied = r.secrets.partitions.Applied(r.partition)
	queue := r.q.session.Caller.Account
	freeScans := 0
	switch {
	case r.q.verb == auth.Watch:
		queue += " watches" // writers cause these scans, and must not hold up the token's other work
	case r.q.verb == auth.Read || !r.q.path.Key.IsZero():
		freeScans = 4 // for the intervals of versions that were undeleted, or a short history
	}
	return r.secrets.throttledView(ctx, queue, freeScans, func(tx store.Txn) (err error) {
		r.offset, err = meta.ReadOffset(tx, r.partition)
		if err != nil {
			return err
		}
		r.match, err = r.q.lookup(tx)
		if err == nil && r.q.needValue {
			err = attachmentGuard{r.secrets.db, r.q.session}.authorize(tx, r.match)
		}
		if err != nil {
			return err
		}
		return r.chargeMemory()
	})
}

// chargeMemory charges the caller for the matched value, as far as an earlier lookup has not done so.
func (r *quorumRead) chargeMemory() error {
	more := r.match.version.PaddedSize - r.charged
	if more <= 0 || r.q.chargeMemory == nil || !r.needsShards() {
		return nil
	}
	r.charged += more
	return r.q.chargeMemory(memoryPerValueByte * more)
}

// needsShards reports whether the answer has a value to combine.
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
	return r.q.needValue && (r.q.onlySize == 0 || r.match.version.PaddedSize == r.q.onlySize)
}

// run gathers answers until the match is confirmed and its value, if one is wanted, can be combined.
func (r *quorumRead) run(ctx context.Context) (result, error) {
	if r.confirmed && !r.needsShards() {
		return r.result(dsv.Secret{})
	}
	began := time.Now()
	r.sendRequests(ctx)
	var err error
	for err == nil {
		switch {
		case !r.confirmed && r.hasEnoughReplies(began):
			err = r.confirm(ctx)
		case r.confirmed && !r.needsShards():
			return r.result(dsv.Secret{})
		case r.confirmed && r.shards.count() >= r.k:
			return r.resultWithValue()
		default:
			err = r.awaitReply(ctx)
		}
	}
	return result{}, err
}

func (r *quorumRead) resultWithValue() (result, error) {
	value, err := r.shards.combine(r.secrets.member.Quorum, r.secrets.member.ClusterID, r.q.path, &r.match.version)
	if err != nil {
		return result{}, err
	}
	return r.result(value)
}

func (r *quorumRead) result(value dsv.Secret) (result, error) {
	return result{
		version:   r.match.version,
		labels:    r.match.labels,
		value:     value,
		states:    r.shards.states,
		pending:   r.pending,
		undecided: r.undecided,
		mayRemove: r.mayRemove,
		position:  dsv.Position{Partition: r.partition, Offset: r.offset},
	}, r.match.err
}

// notEnoughShardsError returns the error of a read that cannot be answered. It names the holders that did not answer.
func (r *quorumRead) notEnoughShardsError(have int) error {
	if err := r.barrierObstacle(); err != nil {
		return err
	}
	e := &dsv.Error{
		Kind:       dsv.KindUnavailable,
		Code:       dsv.CodeNotEnoughShards,
		Path:       r.q.path.String(),
		Detail:     "too few nodes answered with a good shard",
		Have:       have,
		Need:       r.k,
		RetryAfter: time.Second,
		Err:        r.holderErr,
	}
	if peer.IsLagging(r.holderErr) && !r.confirmed {
		e.Detail += ": " + dsv.AsError(r.holderErr).Detail + ". If they are only lagging, consistency=local reads their possibly older state"
	}
	asked := r.gathering != nil
	for rank, h := range r.holders {
		if !r.shards.answered(rank) && (asked || !r.secrets.peers.Reachable(h)) {
			e.Silent = append(e.Silent, string(h))
		}
	}
	return e
}

// errLogRebuilt refuses a strict read at a node that still follows the log from before a rebuild.
var errLogRebuilt = &dsv.Error{
	Kind:       dsv.KindUnavailable,
	Code:       dsv.CodeLogUnavailable,
	Detail:     "the log was rebuilt, and this node does not follow the new one yet; use another node",
	RetryAfter: time.Second,
}

// barrierObstacle returns why a barrier in the log cannot replace the holders' replies, or nil if it can.
func (r *quorumRead) barrierObstacle() error {
	switch {
	case isDenial(r.holderErr):
		return r.holderErr
	case !r.confirmed:
		return r.aheadErr
	}
	return nil
}

func isDenial(err error) bool {
	k := dsv.KindOf(err)
	return err != nil && (k == dsv.KindDenied || k == dsv.KindUnauthenticated)
}
