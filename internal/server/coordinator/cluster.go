package coordinator

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/server/status"
)

// Reshare splits this node's root key again, for other keepers or another threshold.
func (c *Coordinator) Reshare(ctx context.Context, m Command, k dsv.KeeperSet) error {
	if err := c.admitCommand(ctx, m, "keepers reshare"); err != nil {
		return err
	}
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	return request.WithOp(c.cfg.Reshare(ctx, k), "keepers reshare", "")
}

// Rotate restarts this node with a new root key and an empty store, if the cluster can spare the node for now.
func (c *Coordinator) Rotate(ctx context.Context, m Command) error {
	if err := c.admitCommand(ctx, m, "keys rotate"); err != nil {
		return err
	}
	return c.cfg.Rotate(func() []string {
		st, err := c.status.Report(ctx)
		if err != nil {
			return []string{err.Error()}
		}
		return st.Members[0].MustRun
	})
}

// Status returns the state of the cluster as this node sees it. It names only secrets whose names the caller may know.
func (c *Coordinator) Status(ctx context.Context, s *Session) (dsv.Status, error) {
	if err := s.Authorize(OnCluster()); err != nil {
		return dsv.Status{}, err
	}
	st, err := c.status.Report(ctx)
	if c.cfg.Repair != nil {
		status.NameUnreadable(&st, c.cfg.Repair.UnreadableVersions(), s.mayLearnOfLoss)
	}
	return st, err
}

// Reporter returns the source of Status, for the node's own use. It authorizes nobody.
func (c *Coordinator) Reporter() *status.Reporter { return c.status }
