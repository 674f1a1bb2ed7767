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
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
)

// quorumRead is one read in progress. It asks the holders for two things at once: the shards of one version, which its
// fetch collects, and evidence that this node's state is the newest, which goes to its confirmation.
type quorumRead struct {
	fetch
	confirmation
	q         *query
	partition dsv.Partition

	match match
	// shards is the combiner of the match, and the only value of the fetch. It lies in one, which saves an allocation.
	shards *combiner
	one    [1]combiner
	// offset is that of the snapshot in which the match was found. The response reports it.
	offset int64
	// applied is what this node had applied just before that snapshot. It is at most offset, so the match reflects
	// whatever a holder names up to it.
	applied int64

	charged int // bytes of value that were charged to the caller
	rounds  int // how often the share set has changed under this read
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
// confirmation. It is repeated if the holders name anything that it has not seen.
func (sec *Secrets) read(ctx context.Context, q *query) (result, error) {
	r, err := sec.beginRead(ctx, q)
	if err != nil {
		return result{}, err
	}
	if q.session.EndToEnd != nil {
		return r.runEndToEnd(ctx, nil)
	}
	defer r.close()
	if q.path.Key.IsZero() && !q.fresh {
		// A scan can take long, so it is done once, when the holders have answered.
		r.applied = noLookupYet
	} else if err := r.lookup(ctx); err != nil {
		return result{}, err
	}
	reachable := lists.Count(r.holders, sec.peers.Reachable)
	if reachable < r.k && r.needsShards() {
		return result{}, r.notEnoughShardsError(reachable)
	}
	size := r.shardSize()
	if q.inBatch {
		size = max(size, minBatchTransit)
	}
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

// beginRead returns the read of a query, unless this node must not answer it.
func (sec *Secrets) beginRead(ctx context.Context, q *query) (*quorumRead, error) {
	p := sec.partitions.PartitionOf(q.path.NS)
	if err := sec.health.CanRead(p); err != nil {
		return nil, err
	}
	// A node that may have missed a revocation refuses lists, histories and watches. The verb read is exempt: a value
	// needs other holders, which authorize the caller themselves, and any node may answer a HEAD alone.
	if q.verb != auth.Read && !q.mounts {
		if err := sec.freshness.CheckIsolation(); err != nil {
			return nil, err
		}
	}
	// The request may have waited for an offset, and its caller may have lost the right meanwhile.
	if _, err := sec.authn.reauthorize(ctx, q.session, q.access()); err != nil {
		return nil, err
	}
	holders, err := sec.partitions.Holders(q.path.NS)
	if err != nil {
		return nil, err
	}
	r := &quorumRead{
		fetch:        sec.newFetch(q.session, holders),
		confirmation: confirmation{confirmed: q.fresh, decidedOffset: -1, staged: stagedWrites{}},
		q:            q,
		partition:    p,
	}
	r.one[0] = newCombiner(q.path, &r.match.version)
	r.values, r.shards = r.one[:], &r.one[0]
	return r, nil
}

// lookup evaluates the query on a new snapshot.
func (r *quorumRead) lookup(ctx context.Context) error {
	// This is read before the snapshot is taken, so the snapshot has at least these records.
	r.applied = r.secrets.partitions.Applied(r.partition)
	queue := r.q.session.Caller.Account
	freeScans := 0
	switch {
	case r.q.verb == auth.Watch:
		queue = watchQueue(r.q.session)
		freeScans = freeWatchScans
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
	paid := r.q.inBatch || r.q.hasOwnValue()
	if more <= 0 || paid || !r.needsShards() {
		return nil
	}
	r.charged += more
	return r.session.Charge(memoryPerValueByte * more)
}

// needsShards reports whether the answer has a value to combine.
func (r *quorumRead) needsShards() bool {
	return r.q.wantsValue(&r.match.version) && !r.match.shareSet().IsZero()
}

// shardSize is about how many bytes of shard each holder sends.
func (r *quorumRead) shardSize() int {
	if !r.needsShards() {
		return 0
	}
	return r.match.version.PaddedSize / r.k
}

// run gathers answers until the match is confirmed and its value, if one is wanted, can be combined. Nothing is returned
// from an unconfirmed match, not even a 404 (I9).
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
		case r.confirmed && r.complete():
			value, err := r.shards.combine(r.secrets.member)
			if err != nil {
				return result{}, err
			}
			return r.result(value)
		default:
			err = r.awaitReply(ctx)
		}
	}
	return result{}, err
}

func (r *quorumRead) result(value dsv.Secret) (result, error) {
	return result{
		version:   r.match.version,
		labels:    r.match.labels,
		value:     value,
		states:    r.shards.states,
		unsettled: r.unsettled,
		position:  dsv.Position{Partition: r.partition, Offset: r.offset},
	}, r.match.err
}

// notEnoughShardsError returns the error of a read that cannot be answered.
func (r *quorumRead) notEnoughShardsError(have int) error {
	if err := r.barrierObstacle(); err != nil {
		return err
	}
	err := r.notEnoughShards(r.shards, have)
	if e, ok := err.(*dsv.Error); ok && peer.IsLagging(r.holderErr) && !r.confirmed {
		e.Detail += ": " + dsv.AsError(r.holderErr).Detail + ". If they are only lagging, consistency=local reads their possibly older state"
	}
	return err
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
