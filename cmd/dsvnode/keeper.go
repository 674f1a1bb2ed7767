package main

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/node"
)

func keeperCommand(h hangups) *cobra.Command {
	cfg := config.DefaultKeeperConfig()
	c := &cobra.Command{
		Use:   "keeper",
		Short: "Run a keeper: it holds, in memory only, one share of each node's root key",
		Long: "Run a keeper: it holds, in memory only, one share of each node's root key. It needs no argument: its identity comes\n" +
			"from the SPIFFE Workload API if SPIFFE_ENDPOINT_SOCKET is set, or else from ca.crt, tls.crt and tls.key in the folder where\n" +
			"it is started or in /etc/dsv.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return node.RunKeeper(cmd.Context(), cfg, h)
		},
	}
	c.Flags().StringVar(&cfg.Listen, "listen", envOr("DSV_KEEPER_LISTEN", cfg.Listen), "address to listen on")
	c.Flags().StringVar(&cfg.InsecureShares, "insecure-shares-dir", "", "also keep the shares in this folder, so that they survive a restart; whoever copies it from enough keepers has the root keys")
	identityFlags(c, &cfg.Identity)
	metricsFlag(c, &cfg.MetricsListen, "DSV_KEEPER_METRICS_LISTEN")
	telemetryFlags(c, &cfg.Telemetry)
	return c
}
