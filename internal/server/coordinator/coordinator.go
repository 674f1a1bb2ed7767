package coordinator

import (
	"cmp"
	"context"
	"crypto/sha256"
	"log/slog"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/server/login"
	"github.com/dsvault/dsv/internal/server/peer"
	"github.com/dsvault/dsv/internal/server/replica"
	"github.com/dsvault/dsv/internal/server/status"
	"github.com/dsvault/dsv/internal/server/txn"
)

// Config configures a Gateway.
type Config struct {
	Replica *replica.Replica
	Peers   *peer.Peers
	Runner  *txn.Runner
	Repair  *repair.Repairer
	Logins  *login.Service
	Probe   status.Probe                               // what Status asks of the rest of the node
	Reshare func(context.Context, dsv.KeeperSet) error // changes the keepers of this node
	Rotate  func(mustRun func() []string) error        // gives this node a new root key
	Timeout time.Duration                              // of one request; 0 = 4 s
	Logger  *slog.Logger

	AuditKeep time.Duration // how long every node must keep its audit records
}

// Coordinator authenticates callers, and reads and writes their secrets.
type Coordinator struct {
	cfg    Config
	rep    *replica.Replica
	peers  *peer.Peers
	cpu    limit.Queue // one CPU-heavy task per token at a time
	reads  limit.Queue // bytes in transit from each holder, by token
	writes limit.Queue // bytes in transit to each holder, by token
	status *status.Reporter
	lines  limit.Lines

	signers      *lru.Cache[[sha256.Size]byte, *auth.Signer] // by SHA-256 of the token's text
	purgePending atomic.Bool                                 // a timer will empty signers
}

func newCoordinator(cfg Config) *Coordinator {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Timeout = cmp.Or(cfg.Timeout, 4*time.Second)
	signers, _ := lru.New[[sha256.Size]byte, *auth.Signer](maxSigners) // fails only without a size
	reporter := status.New(status.Config{Replica: cfg.Replica, Peers: cfg.Peers, Probe: cfg.Probe, Timeout: cfg.Timeout})
	return &Coordinator{cfg: cfg, rep: cfg.Replica, peers: cfg.Peers, status: reporter, signers: signers}
}

func (c *Coordinator) deadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, c.cfg.Timeout)
}
