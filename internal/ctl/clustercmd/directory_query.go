package clustercmd

import (
	"context"
	"errors"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// Query queries the cluster of a directory with its first token, and if that fails with the user's own.
func Query(ctx context.Context, a *cmdutil.App, r *setup.Directory, query func(*client.Client) error) error {
	first, err := membership.FirstClient(ctx, r)
	if err == nil {
		defer first.Close()
		if query(first) == nil {
			return nil
		}
	}
	own, err := a.Client()
	if err != nil {
		return err
	}
	scope, err := own.SettingScope(ctx)
	if err != nil {
		return err
	}
	if scope.Cluster != r.OperatorConfig().Cluster.ID {
		return errors.New(a.ClusterName() + " does not belong to the cluster directory " + r.Dir)
	}
	return query(own)
}
