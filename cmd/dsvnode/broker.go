package main

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/process"
)

func brokerCommand(h process.Hangups) *cobra.Command {
	cfg := node.DefaultBrokerConfig()
	plain := false
	c := &cobra.Command{
		Use:   "broker --data-dir DIR",
		Short: "Run the embedded log broker, for one machine",
		Long: "Run the embedded broker, which stands in for Apache Kafka on a single machine. It fsyncs what it\n" +
			"acknowledges, but does not notice when that fails. It has no replicas, so its disk has the only copy.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if plain {
				cfg.Identity = identity.Files{}
			}
			return node.RunBroker(cmd.Context(), cfg, h)
		},
	}
	cfg.AddFlags(c.Flags(), "DSV_BROKER_LISTEN", "DSV_BROKER_METRICS_LISTEN")
	c.Flags().StringVar(&cfg.Advertise, "advertise", process.EnvOr("DSV_BROKER_ADVERTISE", ""), "address clients are told (default: --listen)")
	c.Flags().StringVar(&cfg.DataDir, "data-dir", process.EnvOr("DSV_BROKER_DATA_DIR", ""), "directory of the log")
	c.Flags().BoolVar(&plain, "plaintext", false, "speak plain TCP, on loopback only")
	return c
}
