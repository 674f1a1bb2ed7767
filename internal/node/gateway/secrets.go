package gateway

import (
	"context"
	"log/slog"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/repair"
)

// Secrets reads, lists and writes secrets and their metadata. The other parts of a gateway that need the data of a
// namespace read it through Secrets, so that every read is confirmed by the same protocol.
type Secrets struct {
	member     replica.Member
	log        *commitlog.Log
	health     *health.Monitor
	db         *replica.Database
	partitions *replica.Partitions
	appender   *replica.Appender
	shards     *replica.Shards
	identity   *replica.StoreIdentity
	sync       *replica.SyncMonitor
	freshness  *replica.Freshness
	clock      *replica.LogClock

	authn   *Authenticator
	peers   *peer.Peers
	holder  *holder.Holder
	runner  *txn.Runner
	repair  *repair.Repairer
	timeout time.Duration // of one request
	logger  *slog.Logger

	cpu          limit.Queue // one CPU-heavy task per token at a time
	readTransit  limit.Queue // bytes in transit from each holder, by token
	writeTransit limit.Queue // bytes in transit to each holder, by token
	logLimiter   limit.LogLimiter

	turns     turns
	contended contention
}

func newSecrets(cfg Config, authn *Authenticator) *Secrets {
	return &Secrets{
		member:     cfg.Member,
		log:        cfg.Log,
		health:     cfg.Health,
		db:         cfg.Database,
		partitions: cfg.Partitions,
		appender:   cfg.Appender,
		shards:     cfg.Shards,
		identity:   cfg.Identity,
		sync:       cfg.Sync,
		freshness:  cfg.Freshness,
		clock:      cfg.Clock,

		authn:   authn,
		peers:   cfg.Peers,
		holder:  cfg.Holder,
		runner:  cfg.Runner,
		repair:  cfg.Repair,
		timeout: cfg.Timeout,
		logger:  cfg.Logger,

		turns: turns{runner: cfg.Runner, quorum: cfg.Member.Quorum, lines: map[dsv.Path]*line{}},
	}
}

func (sec *Secrets) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, sec.timeout)
}

// withReadTimeout is withTimeout for a read, which leaves nothing running that cancel would have to end. So it can do
// without a new context if ctx ends in time, as that of an API request does.
func (sec *Secrets) withReadTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= sec.timeout {
		return ctx, func() {}
	}
	return sec.withTimeout(ctx)
}
