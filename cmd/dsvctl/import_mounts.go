package main

import (
	"context"
	"strings"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/transfer"
)

// importMounts imports one mount after the other, and records each when its secrets are in.
func (o *importOptions) importMounts(ctx context.Context, a *app, c *client.Client, from, ns string) error {
	path, isVault := strings.CutPrefix(from, "vault:")
	if !isVault {
		return usage("--mounts is for a source vault:MOUNT")
	}
	source, err := VaultClient(a)
	if err != nil {
		return err
	}
	plan, err := transfer.PlanMounts(ctx, c, source, path, ns)
	if err != nil {
		return err
	}
	if len(o.except) > 0 && plan[0].Namespace != ns {
		return usage("--except goes with one mount: name it, like vault:" + plan[0].From)
	}
	for _, mount := range plan {
		if !mount.Empty {
			if err := o.importOne(ctx, a, c, "vault:"+mount.From, mount.Namespace); err != nil {
				return err
			}
		}
		if err := mount.Record(ctx, c, o.dry, a.Note); err != nil {
			return err
		}
	}
	return nil
}
