package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/process"
	"github.com/dsvault/dsv/internal/watchdog"
)

func watchdogCommand() *cobra.Command {
	cfg := watchdog.Config{
		Folder:   bundle.BrokerFolder,
		DataDir:  bundle.BrokerDataDir,
		StateDir: "/var/lib/dsv-kafka-watchdog",
	}
	output := process.Log{Level: "info", Format: "json"}
	c := &cobra.Command{
		Use:   "watchdog --nodes ID=HOST:PORT,...",
		Short: "Keep Kafka's lead with a broker that serves, beside a broker of dsv-kafka",
		Long: "Move the lead away from a broker that nodes do not reach or whose disk is slow, and elect a\n" +
			"leader after a power cut. The unit dsv-kafka-watchdog runs this. See docs/operate/brokers.md.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			log, _ := output.Logger(os.Stderr)
			return watchdog.Run(cmd.Context(), cfg, log)
		},
	}
	c.Flags().StringSliceVar(&cfg.Nodes, "nodes", nil, "the id of each node, and its address for other nodes")
	output.AddFlags(c.Flags())
	return c
}
