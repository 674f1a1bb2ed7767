package coordinator

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/peer"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/txn"
)

// Config of a coordinator.
type Config struct {
	Replica *replica.Replica
	Peers   *peer.Peers
	Runner  *txn.Runner
	Repair  *repair.Repairer
	Hints   Hints                                      // may be nil
	Probe   Probe                                      // what Status asks of the rest of the node; may be nil
	Reshare func(context.Context, dsv.KeeperSet) error // changes the keepers of this node
	Rotate  func(mustRun func() []string) error        // gives this node a new root key
	Timeout time.Duration                              // of one request; 0 = 4 s
	Logger  *slog.Logger
}

// Hints are what other nodes say of a key's newest decided version. They are used for local
// existence queries, never for anything else.
type Hints interface {
	Newest(dsv.Path) (version uint64, live bool, from, to time.Time, offset int64, ok bool)
}

// Coordinator serves the requests that reach one node.
type Coordinator struct {
	cfg     Config
	rep     *replica.Replica
	peers   *peer.Peers
	signers signers
	clean   sync.Map // dsv.Partition -> place of the newest theft there, once no secret needs a new value for it
}

// New makes a coordinator.
func New(cfg Config) *Coordinator {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Timeout <= 0 {
		cfg.Timeout = 4 * time.Second
	}
	return &Coordinator{cfg: cfg, rep: cfg.Replica, peers: cfg.Peers}
}

func (c *Coordinator) deadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, c.cfg.Timeout)
}

// withOp adds to an error what was being done to what.
func withOp(err error, op string, path string) error {
	if err == nil {
		return nil
	}
	e := *dsv.AsError(err)
	if e.Op == "" {
		e.Op = op
	}
	if e.Path == "" {
		e.Path = path
	}
	return &e
}
