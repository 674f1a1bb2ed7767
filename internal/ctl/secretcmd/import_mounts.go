package secretcmd

import (
	"context"
	"strings"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

// importMounts imports one mount after the other, and records each when its secrets are in.
func (o *importOptions) importMounts(ctx context.Context, a *cmdutil.App, c *client.Client, from, ns string) error {
	path, isVault := strings.CutPrefix(from, "vault:")
	if !isVault {
		return cmdutil.Usage("--mounts is for a source vault:MOUNT")
	}
	source, err := lookup.VaultClient(a)
	if err != nil {
		return err
	}
	plan, err := transfer.PlanMounts(ctx, c, source, path, ns)
	if err != nil {
		return err
	}
	if len(o.except) > 0 && plan[0].Namespace != ns {
		return cmdutil.Usage("--except needs a single mount: name it, like vault:" + plan[0].From)
	}
	for _, mount := range plan {
		if !mount.Empty {
			if err := o.importOne(ctx, a, c, "vault:"+mount.From, mount.Namespace); err != nil {
				return err
			}
		}
		if err := mount.Create(ctx, c, o.dryRun, a.Note); err != nil {
			return err
		}
	}
	return nil
}
