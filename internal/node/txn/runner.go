package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/request"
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
// It makes another attempt at the same transaction only if the last one can no longer take effect, and has failed
// because this node was behind:
//
//   - A destroy or purge has missed a later version. This node has applied that version by now, so the attempt is
//     repeated as often as that happens.
//   - The holders or the log know a later time, CONFIG or limit (errRetry). This node catches up, and tries once more.
func (r *Runner) Run(ctx context.Context, req *Request) (Result, error) {
	caughtUp := false
	for {
		res, err := r.runAttempt(ctx, req)
		switch {
		case res.Status.Code == meta.CodeOvertaken:
			continue
		case !errors.Is(err, errRetry):
			return res, err
		case caughtUp:
			return res, r.explainRefusal(req.NS, err)
		}
		if err := r.catchUp(ctx, req.NS, err); err != nil {
			return res, err
		}
		caughtUp = true
	}
}

// explainRefusal returns the caller's error for an errRetry that catching up has not cured.
func (r *Runner) explainRefusal(ns dsv.Namespace, cause error) error {
	if errors.Is(cause, errLocked) {
		if err := r.db.CheckUnlocked(ns); err != nil {
			return err
		}
	}
	return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeLogUnavailable, Phase: dsv.PhaseOrdering,
		Detail: "this node or others are behind in reading the log, and dsvctl status names them; nothing took effect", RetryAfter: time.Second}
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
	// A node that is short of space might not learn the outcome. Only a removal is worth that risk.
	if slices.ContainsFunc(req.Ops, func(o request.Op) bool { return !replica.Removes(o.Kind) }) {
		if err := r.health.Refusal(health.DiskLow); err != nil {
			return err
		}
	}
	if err := r.partitions.ConfigOf(p).Level.CheckWritable(); err != nil {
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
