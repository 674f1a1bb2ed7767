package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/operator/reconcile"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// withRecovery adds --from to dsvctl init, with which the command fetches the directory of a running cluster.
func withRecovery(a *cmdutil.App, c *cobra.Command, dir *string) *cobra.Command {
	var ofNewCluster []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "dir" {
			ofNewCluster = append(ofNewCluster, f.Name)
		}
	})
	from := c.Flags().String("from", "", "fetch the directory of a running cluster through SSH, beginning at this node's machine")
	with := c.Flags().String("with", "", "for --from: file with an operator key of that cluster")
	ssh := SSHFlag(a, c)
	create := c.RunE
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		key, err := OperatorKey(*with)
		if err != nil {
			return err
		}
		defer clear(key)
		return fetchDirectory(cmd.Context(), a, reconcile.Recovery{Dir: *dir, Host: *from, Key: key, Machines: ssh()})
	}
	fetch := cmdutil.ReportsSteps(a, c).RunE
	c.RunE = func(cmd *cobra.Command, list []string) error {
		given := cmd.Flags().Changed
		switch i := slices.IndexFunc(ofNewCluster, given); {
		case !given("from") && (given("with") || given("ssh")):
			return cmdutil.Usage("--from is missing: --with and --ssh are for fetching the directory of a running cluster")
		case !given("from"):
			return create(cmd, list)
		case i >= 0:
			return cmdutil.Usage("--from takes everything from the running cluster, so leave out --" + ofNewCluster[i])
		case *dir == "":
			return cmdutil.Usage("--dir is missing: it names the directory of the cluster")
		case !address.IsHost(*from):
			return cmdutil.Usage("--from must be the name or address of a node's machine, without a port")
		}
		return fetch(cmd, list)
	}
	return c
}

func fetchDirectory(ctx context.Context, a *cmdutil.App, r reconcile.Recovery) error {
	done, err := r.Run(ctx)
	if err != nil {
		return err
	}
	files := setup.Layout{Dir: r.Dir}
	fmt.Fprintf(a.Steps(), "%s has the cluster's files. No machine was changed.\n", r.Dir)
	if done.NewAuthority {
		fmt.Fprintf(a.Steps(), "The key of the certificate authority is on no machine, so %s has a new one beside the old. "+
			"Next, run dsvctl certs push --dir %s, and go on with docs/runbooks/directory-lost.md.\n", files.CACert(), setup.ShellWord(r.Dir))
	}
	if len(done.Missed) == 0 {
		return nil
	}
	a.Note("The files of these machines are missing. Run this again when they are back, or replace them:\n  %s", strings.Join(done.Missed, "\n  "))
	return exit.Error(exit.Degraded)
}
