// Package daemon runs a keeper as a process: it has the flags, the certificates and the metrics around keeper.Server.
// The program dsvkeeper and `dsvnode keeper` are both its Command.
package daemon

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/process"
)

// Command returns the command that runs a keeper, under the given name.
func Command(name string, hangups process.Hangups) *cobra.Command {
	cfg := DefaultConfig()
	c := &cobra.Command{
		Use:   name,
		Short: "Run a keeper: it holds, in memory only, one share of each node's root key",
		Long: "Run a keeper: it holds, in memory only, one share of each node's root key. It needs no argument: its identity comes\n" +
			"from the SPIFFE Workload API if SPIFFE_ENDPOINT_SOCKET is set, or else from ca.crt, tls.crt and tls.key in the folder where\n" +
			"it is started or in /etc/dsv.",
		Args: cobra.NoArgs,
	}
	cfg.AddFlags(c.Flags(), "DSV_KEEPER_LISTEN", "DSV_KEEPER_METRICS_LISTEN")
	insecureShares := c.Flags().String("insecure-shares-dir", "",
		"also keep the shares in this folder, so that they survive a restart; whoever copies it from enough keepers has the root keys")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		return run(cmd.Context(), cfg, *insecureShares, hangups)
	}
	return c
}

// DefaultConfig returns the configuration of a keeper without arguments. Its identity is the first that exists: that of
// the SPIFFE Workload API, that in the working directory, or that in /etc/dsv.
func DefaultConfig() process.Config {
	cfg := process.DefaultConfig(identity.RoleKeeper, ":8410")
	here := identity.Files{CA: "ca.crt", Cert: "tls.crt", Key: "tls.key"}
	if os.Getenv(identity.SocketVar) != "" {
		cfg.Identity = identity.WorkloadAPI
	} else if _, err := os.Stat(here.Cert); err == nil {
		cfg.Identity = here
	}
	return cfg
}
