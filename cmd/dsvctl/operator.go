package main

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// operatorCommand is about the two keys that sign which keys count in the cluster.
func operatorCommand(a *app) *cobra.Command {
	var q question
	c := a.asOperator(&cobra.Command{
		Use:   "replace --dir DIR --with FILE",
		Short: "Replace a lost or stolen operator key, using the other one",
		Long: `dsvctl init creates two operator keys, operator-1.key and operator-2.key. Name
the one that you still trust with --with: it signs a replacement for the other.
Each node refuses the replaced key as soon as it has applied the change.

Tokens that the replaced key created stay valid. If the key was stolen, check
dsvctl token list and revoke the tokens that you do not know.`,
		Example: "  dsvctl operator replace --dir prod --with /media/safe/operator-1.key",
		Args:    args(0, 0),
	}, func(ctx context.Context, r *setup.Directory, key ed25519.PrivateKey, _ []string) error {
		if err := q.ask(r.Dir, "the cluster of %s will refuse the operator key that --with does not name, for good", r.Dir); err != nil {
			return err
		}
		if err := rekey.Replace(ctx, r, key, ""); err != nil {
			return err
		}
		return a.awaitInForce(ctx, r, key, "")
	})
	return group("operator", "Replace an operator key", q.register(a, c))
}

// local makes run the body of a command that works in the directory of the cluster.
func (a *app) local(c *cobra.Command, run func(r *setup.Directory, list []string) error) *cobra.Command {
	dir := c.Flags().String("dir", "", "cluster directory, made by dsvctl init")
	c.RunE = func(_ *cobra.Command, list []string) error {
		if *dir == "" {
			return usage("--dir is missing: it names the directory that dsvctl init made")
		}
		r, err := setup.Open(*dir, a.steps())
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

// asOperator is local for a command that a key of the operator signs.
func (a *app) asOperator(c *cobra.Command, run func(context.Context, *setup.Directory, ed25519.PrivateKey, []string) error) *cobra.Command {
	with := c.Flags().String("with", "", "file with the operator key that signs the change")
	a.local(c, func(r *setup.Directory, list []string) error {
		key, err := operatorKey(*with)
		if err != nil {
			return err
		}
		defer clear(key)
		return run(c.Context(), r, key, list)
	})
	return reportsSteps(a, c)
}

// awaitInForce ends a command whose change takes a right away. The exit code is 6 while nodes may still grant it.
func (a *app) awaitInForce(ctx context.Context, r *setup.Directory, key ed25519.PrivateKey, lockedOut dsv.NodeID) error {
	err := configlog.AwaitActive(ctx, r, key, lockedOut)
	if !errors.Is(err, configlog.ErrNotActive) {
		return err
	}
	a.note("WARNING: %v.\nEach node applies it when it catches up, so you need not repeat the command: see docs/runbooks/node-lagging.md", err)
	return exitError(exitDegraded)
}

// operatorKey reads the file of --with. The caller clears the key.
func operatorKey(path string) (ed25519.PrivateKey, error) {
	if path == "" {
		return nil, usage("--with is missing: it names the file with an operator key")
	}
	key, err := setup.OperatorKey(path)
	if err != nil {
		return nil, dsv.Invalid("--with", err.Error())
	}
	return key, nil
}
