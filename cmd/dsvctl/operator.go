package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/setup"
)

// operatorCommand is about the two keys that sign which keys count in the cluster.
func operatorCommand(a *app) *cobra.Command {
	c := signed(&cobra.Command{
		Use:   "replace --dir DIR --with FILE",
		Short: "Replace a key of the operator that was lost or stolen, with the other one",
		Long: "dsvctl init makes two keys for the operator, operator-1.key and operator-2.key. This makes a new one in place of\n" +
			"one of them, and signs that with the other, which FILE holds. From then on the replaced key counts no more.",
		Example: "  dsvctl operator replace --dir prod --with /media/safe/operator-1.key",
		Args:    args(0, 0),
	}, "the key that stays", func(ctx context.Context, dir, with string, _ []string) error {
		return setup.ReplaceOperator(ctx, dir, with, a.stdout)
	})
	return group("operator", "Replace a key of the operator", c)
}

// signed makes run the body of a command that a key of the operator signs, on the machine that has the
// directory of the cluster. which says whose file --with names.
func signed(c *cobra.Command, which string, run func(ctx context.Context, dir, with string, list []string) error) *cobra.Command {
	var dir, with string
	c.RunE = func(cmd *cobra.Command, list []string) error {
		if dir == "" || with == "" {
			return usage("--dir and --with are needed: the directory that dsvctl init made, and the file of " + which)
		}
		return run(cmd.Context(), dir, with, list)
	}
	c.Flags().StringVar(&dir, "dir", "", "directory of the cluster")
	c.Flags().StringVar(&with, "with", "", "file of "+which)
	return c
}
