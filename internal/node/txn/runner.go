package txn

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/health"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// Config configures a Runner. All fields are required.
type Config struct {
	// These are parts of the node's replica.
	Member     replica.Member
	Log        *commitlog.Log
	Health     *health.Monitor
	Lifecycle  *replica.Lifecycle
	Database   *replica.Database
	Partitions *replica.Partitions
	Appender   *replica.Appender
	Notifier   *replica.Notifier
	Shards     *replica.Shards
	Clock      *replica.LogClock

	Peers *peer.Peers
}

// Runner runs transactions for one node.
type Runner struct {
	member     replica.Member
	log        *commitlog.Log
	health     *health.Monitor
	lifecycle  *replica.Lifecycle
	db         *replica.Database
	partitions *replica.Partitions
	appender   *replica.Appender
	notifier   *replica.Notifier
	shards     *replica.Shards
	clock      *replica.LogClock

	peers  *peer.Peers
	tasks  *replica.Tasks
	prober *prober
	queues queues
}

// New returns a runner; the caller closes it.
func New(cfg Config) *Runner {
	return &Runner{
		member:     cfg.Member,
		log:        cfg.Log,
		health:     cfg.Health,
		lifecycle:  cfg.Lifecycle,
		db:         cfg.Database,
		partitions: cfg.Partitions,
		appender:   cfg.Appender,
		notifier:   cfg.Notifier,
		shards:     cfg.Shards,
		clock:      cfg.Clock,

		peers:  cfg.Peers,
		tasks:  replica.NewTasks(),
		prober: newProber(cfg),
		queues: queues{byKey: map[queueKey]*queue{}},
	}
}

// Close returns when all goroutines of the runner have ended.
func (r *Runner) Close() { r.tasks.Close() }

// errRetry means that the transaction has to be tried again under a new transaction id.
var errRetry = errors.New("txn: the txid was refused")

// errStaleLimits is an errRetry for which the cause is that the holders know other limits of the namespace.
var errStaleLimits = fmt.Errorf("%w for its limits", errRetry)

// errLocked is an errStaleLimits for which the cause is that a holder knows of a lock. The lock may have been lifted,
// so this node catches up with the log before it reports the lock to the caller.
var errLocked = fmt.Errorf("%w, which lock it", errStaleLimits)

// Run runs one transaction until it is decided or ctx ends. Errors are *dsv.Error. After
// KindUnavailable nothing took effect. After KindUnknownOutcome the transaction may still
// take effect; the error has its id in Operation.
//
// An attempt that fails with errRetry is repeated once, after this node has caught up with the log. A destroy or purge
// that a later version has overtaken is repeated as often as that happens.
func (r *Runner) Run(ctx context.Context, req *Request) (Result, error) {
	for try := 0; ; try++ {
		res, err := r.runAttempt(ctx, req)
		for res.Status.Code == meta.CodeOvertaken { // this node knows of the later version now
			res, err = r.runAttempt(ctx, req)
		}
		if !errors.Is(err, errRetry) {
			return res, err
		}
		if try > 0 && errors.Is(err, errLocked) {
			if err := r.db.CheckUnlocked(req.NS); err != nil {
				return res, err
			}
		}
		if try > 0 {
			return res, &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeLogUnavailable, Phase: dsv.PhaseOrdering,
				Detail: "this node or others are behind in reading the log, and dsvctl status names them; nothing took effect", RetryAfter: time.Second}
		}
		if err := r.catchUp(ctx, req.NS, err); err != nil {
			return res, err
		}
	}
}

// catchUp brings this node up to date after an attempt that failed with cause. It waits for a barrier in the
// namespace's partition, which updates the log's clock and the CONFIG. For stale limits, it also does so in the
// partitions of the parent namespaces.
func (r *Runner) catchUp(ctx context.Context, ns dsv.Namespace, cause error) error {
	partitions := []dsv.Partition{r.partitions.PartitionOf(ns)}
	if errors.Is(cause, errStaleLimits) {
		partitions = lists.Map(meta.Lineage(ns), r.partitions.PartitionOf)
		slices.Sort(partitions)
	}
	for _, p := range slices.Compact(partitions) {
		if _, err := r.appender.Barrier(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// Admit refuses a transaction that cannot succeed now: the log does not answer, this node does not
// follow it, its format level is too low, or too few holders can be reached. Run makes the same check.
func (r *Runner) Admit(req *Request) error {
	p, need := r.partitions.PartitionOf(req.NS), r.member.Quorum.W
	holders, err := r.partitions.Holders(req.NS)
	if err != nil {
		return err
	}
	if err := r.health.CanWrite(p); err != nil {
		return err
	}
	if err := format.Level(r.partitions.ConfigOf(p).Level).CheckWritable(); err != nil {
		return err
	}
	silent := lists.FilterMap(holders, func(h dsv.NodeID) (string, bool) { return string(h), !r.peers.Reachable(h) })
	if up := len(holders) - len(silent); up < need {
		return quorumError(up, need, silent, nil)
	}
	return nil
}

// quorumError returns the error of a write that too few holders have stored. silent names those that have refused or
// not answered. If cause is a full disk, an overload or a denial, the caller gets that kind of error.
func quorumError(have, need int, silent []string, cause error) error {
	e := &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeWriteQuorum, Phase: dsv.PhaseWriting,
		Detail: "too few nodes have stored the write; nothing took effect", Have: have, Need: need,
		Silent: silent, RetryAfter: time.Second, Err: cause}
	switch c := dsv.AsError(cause); dsv.KindOf(cause) {
	case dsv.KindDiskFull, dsv.KindTooMany:
		e.Kind, e.Code, e.Detail = c.Kind, c.Code, c.Detail
	case dsv.KindDenied, dsv.KindUnauthenticated:
		return c
	}
	return e
}

// runAttempt tries a transaction once, under a new id. The id has the start time by the partition's clock E, and the
// COMMIT must be in the log within meta.MaxSkew of that.
func (r *Runner) runAttempt(ctx context.Context, req *Request) (res Result, err error) {
	if err := r.Admit(req); err != nil {
		return Result{}, err
	}
	p := r.partitions.PartitionOf(req.NS)
	conf := r.partitions.ConfigOf(p) // Admit has seen that there is one
	if err := r.appender.CatchUpForWrite(ctx, p); err != nil {
		return Result{}, err
	}
	a := &attempt{
		r: r, req: req, writeQuorum: r.member.Quorum.W, holders: conf.Holders[p], learners: conf.Learners(p), preimage: make([]byte, 32),
		replies:      make(chan prepareReply, conf.Q.N),
		verifiedAcks: make([]*metapb.Ack, conf.Q.N),
	}
	_, _ = rand.Read(a.preimage)
	a.txid = dsv.TxIDOf(p, r.partitions.EstimateE(p), r.member.Node, a.preimage)
	defer func() { crypt.Wipe(slices.Concat(a.shards...)) }()
	a.phases.request = req.Proof.Span
	a.phases.enter(phaseSplit)
	defer func() { a.phases.end(res, err) }()
	if err := a.buildPrepare(conf); err != nil {
		return Result{}, err
	}
	if err := r.clock.CheckWriteTime(ctx, a.prepare); err != nil {
		return Result{}, err
	}
	return a.run(ctx, conf)
}

// buildPrepare encrypts every value, splits it into shards, and builds the PREPARE, which is the same for all holders
// and for the log.
func (a *attempt) buildPrepare(conf *meta.Config) error {
	basis, err := replica.Read(a.r.db, func(tx store.Txn) (request.Basis, error) { return a.req.ReadBasis(tx, conf) })
	if err != nil {
		return err
	}
	var b []byte
	if b, a.shards, err = a.req.Seal(conf, a.txid, a.r.member.Node, basis); err != nil {
		return err
	}
	a.prepare, err = a.r.partitions.DecodePrepare(b)
	return err
}

// sendPrepare sends a node the PREPARE with the shards of a rank, and calls done with the reply, at most once. It does
// not block.
func (a *attempt) sendPrepare(to dsv.NodeID, rank int, done func(*metapb.Ack, error)) {
	r := a.r
	q := a.prepareRequest(to, rank)
	proof := a.proof()
	send := func() peer.AbandonFunc { return r.peers.Prepare(r.tasks.Ctx, to, q, proof, done) }
	if to != r.member.Node {
		a.abandons = append(a.abandons, send())
	} else if !r.prepareLocally(send, q) {
		done(nil, replica.ErrStopped)
	}
}

// prepareRequest returns the PREPARE with the shards of a rank. A request to this node gets copies of the shards, since
// it can outlast the attempt, which wipes the originals.
func (a *attempt) prepareRequest(to dsv.NodeID, rank int) replica.PrepareRequest {
	q := replica.PrepareRequest{Prepare: a.prepare, From: a.r.member.Node, Shards: make([][]byte, len(a.shards))}
	for i, shards := range a.shards {
		switch {
		case shards == nil:
		case to == q.From:
			q.Shards[i] = bytes.Clone(shards[rank])
		default:
			q.Shards[i] = shards[rank]
		}
	}
	return q
}

// prepareLocally runs send, a PREPARE to this node, on a new goroutine, and then wipes the requests' shards. If the
// runner is closed, it only wipes them, and returns false.
func (r *Runner) prepareLocally(send func() peer.AbandonFunc, requests ...replica.PrepareRequest) bool {
	wipe := func() {
		for _, q := range requests {
			crypt.Wipe(q.Shards)
		}
	}
	started := r.tasks.Go(func() {
		defer wipe()
		send()
	})
	if !started {
		wipe()
	}
	return started
}
