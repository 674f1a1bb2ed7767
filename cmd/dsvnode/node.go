package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node"
)

func serveCommand(h hangups) *cobra.Command {
	var file string
	var check bool
	c := &cobra.Command{
		Use:   "serve --config FILE",
		Short: "Run a node",
		Long: "Run a node. It answers 503 and says why until it has collected its root key from the keepers,\n" +
			"opened its store and joined the log. On its first start it makes that key, as `dsvnode bootstrap` does.\n" +
			"Variables DSV_* override the file (docs/OPERATIONS.md).",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, world, err := loadNode(file)
			if err != nil {
				return err
			}
			if check {
				fmt.Fprintln(cmd.OutOrStdout(), "the configuration is good")
				return nil
			}
			world.Hangups = h
			world.Config = func() (node.Config, error) { return node.LoadConfig(file, os.LookupEnv) }
			return node.Serve(cmd.Context(), cfg, world)
		},
	}
	c.Flags().StringVar(&file, "config", "", "configuration file (YAML)")
	c.Flags().BoolVar(&check, "check", false, "check the configuration, print every fault, and exit")
	_ = c.MarkFlagRequired("config")
	return c
}

func bootstrapCommand() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "bootstrap --config FILE",
		Short: "Make the root key of a new node and give its keepers their shares",
		Long: "Make the root key of a new node, give every keeper its share, and end. `dsvnode serve` then gets the key\n" +
			"from the keepers. On a node that has a root key it changes nothing, so it can run before each start.\n" +
			"Exit code 2 says that it did not reach every keeper. DSV_BOOTSTRAP_KEEPER_TIMEOUT (30s for each keeper) and\n" +
			"DSV_BOOTSTRAP_KEEPER_MAX_RETRIES (5 attempts within it) set how long it tries.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, world, err := loadNode(file)
			if err != nil {
				return err
			}
			return node.Bootstrap(cmd.Context(), cfg, world)
		},
	}
	c.Flags().StringVar(&file, "config", "", "configuration file of the node (YAML)")
	_ = c.MarkFlagRequired("config")
	return c
}

// loadNode reads what a node is told by its file and the environment.
func loadNode(file string) (node.Config, node.World, error) {
	cfg, err := node.LoadConfig(file, os.LookupEnv)
	limits, err2 := node.BootstrapLimits(os.LookupEnv)
	return cfg, node.World{Bootstrap: limits}, errors.Join(err, err2)
}

func probeCommand() *cobra.Command {
	var file, address string
	c := &cobra.Command{
		Use:   "probe --config FILE | --keeper ADDRESS",
		Short: "Ask a process on this machine whether it is ready; for health checks",
		Long: "Ask the node of a configuration file whether it is ready, or whether a keeper takes connections.\n" +
			"Exit code 0 says so, 1 says no, and why.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case file == "" && address == "" || file != "" && address != "":
				return dsv.Invalid("probe", "needs one of --config and --keeper")
			case file == "":
				return node.KeeperConfig{Listen: address}.Probe(cmd.Context())
			}
			cfg, err := node.LoadConfig(file, os.LookupEnv)
			if err != nil {
				return err
			}
			return cfg.Probe(cmd.Context())
		},
	}
	c.Flags().StringVar(&file, "config", "", "configuration file of the node (YAML)")
	c.Flags().StringVar(&address, "keeper", "", "address the keeper listens on")
	return c
}
