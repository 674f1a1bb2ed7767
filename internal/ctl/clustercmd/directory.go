package clustercmd

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/reconcile"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// dirCommand adds --dir to c, and sets run as its body. The directory is open while run runs, and has been compared with
// the cluster.
func dirCommand(a *cmdutil.App, c *cobra.Command, run func(r *setup.Directory, list []string) error) *cobra.Command {
	return Uncompared(a, c, func(r *setup.Directory, list []string) error {
		if err := Compare(c.Context(), a, r, reconcile.Options{}); err != nil {
			return err
		}
		return run(r, list)
	})
}

// Compare brings an open directory up to date, or refuses it. A command that sends files calls deploy.Site.Compare instead.
func Compare(ctx context.Context, a *cmdutil.App, r *setup.Directory, o reconcile.Options) error {
	o.IsOpen, o.Printf = true, a.Note
	_, err := reconcile.Run(ctx, r, o)
	return err
}

// Uncompared is Command for one that only shows the directory, or that compares it with options of its own.
func Uncompared(a *cmdutil.App, c *cobra.Command, run func(r *setup.Directory, list []string) error) *cobra.Command {
	dir := c.Flags().String("dir", "", "cluster directory, made by dsvctl init")
	c.RunE = func(_ *cobra.Command, list []string) error {
		if *dir == "" {
			return cmdutil.Usage("--dir is missing: it names the directory that dsvctl init made")
		}
		r, err := setup.Open(*dir, a.Steps())
		if err != nil {
			return err
		}
		defer r.Close()
		err = run(r, list)
		refreshErr := r.RefreshBundles() // A command that fails may have changed folders too.
		return cmp.Or(err, refreshErr)
	}
	return c
}

// signedCommand is like Command, for a change that an operator key signs. It adds --with.
func signedCommand(
	a *cmdutil.App, c *cobra.Command, run func(context.Context, *setup.Directory, ed25519.PrivateKey, []string) error,
) *cobra.Command {
	with := c.Flags().String("with", "", "file with the operator key that signs the change")
	dirCommand(a, c, func(r *setup.Directory, list []string) error {
		key, err := OperatorKey(*with)
		if err != nil {
			return err
		}
		defer clear(key)
		return run(c.Context(), r, key, list)
	})
	return cmdutil.ReportsSteps(a, c)
}

// awaitActive waits until a change that takes a right away is active. It returns exit code 6 if nodes may still grant
// the right.
func awaitActive(ctx context.Context, a *cmdutil.App, r *setup.Directory, key ed25519.PrivateKey, lockedOut dsv.NodeID) error {
	err := configlog.AwaitActive(ctx, r, key, lockedOut)
	if !errors.Is(err, configlog.ErrNotActive) {
		return err
	}
	a.Note("WARNING: %v.\nEach node applies it when it catches up, so you need not repeat the command: see docs/runbooks/node-lagging.md", err)
	return exit.Error(exit.Degraded)
}

// OperatorKey reads the file of --with. The caller clears the key.
func OperatorKey(path string) (ed25519.PrivateKey, error) {
	if path == "" {
		return nil, cmdutil.Usage("--with is missing: it names the file with an operator key")
	}
	key, err := setup.OperatorKey(path)
	if err != nil {
		return nil, dsv.Invalid("--with", err.Error())
	}
	return key, nil
}

// certificateLifeFlag adds --certificate-life.
func certificateLifeFlag(fs *pflag.FlagSet, to *time.Duration) {
	fs.DurationVar(to, "certificate-life", setup.DefaultCertificateLife, "how long new certificates are valid")
}
