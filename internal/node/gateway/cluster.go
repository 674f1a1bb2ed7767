package gateway

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/repair"
)

// Cluster reports the status of the cluster, and carries out the commands that an admin sends to this node.
type Cluster struct {
	member   replica.Member
	db       *replica.Database
	identity *replica.StoreIdentity
	settings *replica.Settings

	status  *status.Reporter
	repair  *repair.Repairer
	reshare func(context.Context, dsv.KeeperSet) error
	rotate  func(mustRun func() []string) error
	timeout time.Duration // of one request
}

func newCluster(cfg Config) *Cluster {
	return &Cluster{
		member:   cfg.Member,
		db:       cfg.Database,
		identity: cfg.Identity,
		settings: cfg.Settings,

		status:  cfg.Status,
		repair:  cfg.Repair,
		reshare: cfg.Reshare,
		rotate:  cfg.Rotate,
		timeout: cfg.Timeout,
	}
}

// Reshare splits this node's root key again, for other keepers or another threshold.
func (c *Cluster) Reshare(ctx context.Context, m Command, k dsv.KeeperSet) error {
	if err := c.authorizeAndAuditCommand(ctx, m, "keepers reshare"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return request.WithOp(c.reshare(ctx, k), "keepers reshare", "")
}

// Rotate restarts this node with a new root key and an empty store, if the cluster can spare the node for now.
func (c *Cluster) Rotate(ctx context.Context, m Command) error {
	if err := c.authorizeAndAuditCommand(ctx, m, "keys rotate"); err != nil {
		return err
	}
	return c.rotate(func() []string {
		st, err := c.status.Report(ctx)
		if err != nil {
			return []string{err.Error()}
		}
		return st.Members[0].MustRun
	})
}

// Status returns the state of the cluster as this node sees it. It names only secrets whose names the caller may know.
func (c *Cluster) Status(ctx context.Context, s *Session) (dsv.Status, error) {
	if err := s.Authorize(OnCluster()); err != nil {
		return dsv.Status{}, err
	}
	st, err := c.status.Report(ctx)
	if c.repair != nil {
		status.NameUnreadable(&st, c.repair.UnreadableVersions(), s.mayNameUnreadable)
	}
	c.status.NameExpiringTokens(&st) // The list of tokens needs the same right as the status.
	c.status.NameHeavyWriters(&st, s.mayNameNamespace)
	return st, err
}
