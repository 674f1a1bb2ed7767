package clustercmd

import (
	"context"
	"crypto/ed25519"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// NewOperator returns the command dsvctl operator, which replaces one of the two operator keys.
func NewOperator(a *cmdutil.App) *cobra.Command {
	var q cmdutil.Question
	c := signedCommand(a, &cobra.Command{
		Use:   "replace --dir DIR --with FILE",
		Short: "Replace a lost or stolen operator key, using the other one",
		Long: `dsvctl init creates two operator keys, operator-1.key and operator-2.key. Name
the one that you still trust with --with: it signs a replacement for the other.
Each node refuses the replaced key as soon as it has applied the change.

Tokens that the replaced key created stay valid. If the key was stolen, check
dsvctl token list and revoke the tokens that you do not know.`,
		Example: "  dsvctl operator replace --dir prod --with /media/safe/operator-1.key",
		Args:    cmdutil.Args(0, 0),
	}, func(ctx context.Context, r *setup.Directory, key ed25519.PrivateKey, _ []string) error {
		if err := q.Ask(r.Dir, "the cluster of %s will permanently refuse the other operator key (the one "+
			"not given with --with)", r.Dir); err != nil {
			return err
		}
		if err := rekey.Replace(ctx, r, key, ""); err != nil {
			return err
		}
		return awaitActive(ctx, a, r, key, "")
	})
	return cmdutil.Group("operator", "Replace an operator key", q.Register(a, c))
}
