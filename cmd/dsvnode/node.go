package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/process"
	"github.com/dsvault/dsv/internal/store/drivers"
)

func serveCommand(h process.Hangups) *cobra.Command {
	var check bool
	c := withNodeConfig(&cobra.Command{
		Use:   "serve --config FILE",
		Short: "Run a node",
		Long: "Run a node. It answers 503 and says why until it has collected its root key from the keepers,\n" +
			"opened its store and joined the log. On its first start it makes that key, as `dsvnode bootstrap` does.\n" +
			"Variables DSV_* override the file (docs/reference/configuration.md).",
		Args: cobra.NoArgs,
	}, func(cmd *cobra.Command, file string, cfg config.Config, env node.Environment) error {
		if err := node.Badger().CheckStore(cfg.Store); err != nil {
			return err
		}
		if check {
			for _, warning := range cfg.Warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "dsvnode: warning:", warning)
			}
			fmt.Fprintln(cmd.OutOrStdout(), "the configuration is good")
			return nil
		}
		env.Hangups = h
		env.Config = func() (config.Config, error) { return config.Load(file, os.LookupEnv) }
		return node.Serve(cmd.Context(), cfg, env)
	})
	c.Flags().BoolVar(&check, "check", false, "check the configuration, print every fault, and exit")
	return c
}

func bootstrapCommand() *cobra.Command {
	return withNodeConfig(&cobra.Command{
		Use:   "bootstrap --config FILE",
		Short: "Make the root key of a new node and give its keepers their shares",
		Long: "Make the root key of a new node, give every keeper its share, and exit. `dsvnode serve` then gets the key\n" +
			"from the keepers. On a node that has a root key it changes nothing, so it can run before each start.\n" +
			"Exit code 2 means that it did not reach every keeper. DSV_BOOTSTRAP_KEEPER_TIMEOUT (30s for each keeper) and\n" +
			"DSV_BOOTSTRAP_KEEPER_MAX_RETRIES (5 attempts within it) set how long it tries.",
		Args: cobra.NoArgs,
	}, func(cmd *cobra.Command, _ string, cfg config.Config, env node.Environment) error {
		return node.Bootstrap(cmd.Context(), cfg, env)
	})
}

// withNodeConfig adds the flag --config to c, and makes run its body. run gets the node's configuration, loaded from
// that file and the environment.
func withNodeConfig(c *cobra.Command, run func(cmd *cobra.Command, file string, cfg config.Config, env node.Environment) error) *cobra.Command {
	file := c.Flags().String("config", "", "configuration file of the node (YAML)")
	_ = c.MarkFlagRequired("config")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		cfg, err1 := config.Load(*file, os.LookupEnv)
		limits, err2 := node.BootstrapLimits(os.LookupEnv)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		return run(cmd, *file, cfg, node.Environment{Bootstrap: limits, Drivers: drivers.All()})
	}
	return c
}

func probeCommand() *cobra.Command {
	var file, address string
	c := &cobra.Command{
		Use:   "probe --config FILE | --keeper ADDRESS",
		Short: "Ask a process on this machine whether it is ready; for health checks",
		Long: "Ask the node of a configuration file whether it is ready, or whether a keeper takes connections.\n" +
			"The exit code is 0 if so. Otherwise it is 1, and the reason is printed.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case file == "" && address == "" || file != "" && address != "":
				return dsv.Invalid("probe", "needs one of --config and --keeper")
			case file == "":
				return node.ProbeKeeper(cmd.Context(), address)
			}
			cfg, err := config.Load(file, os.LookupEnv)
			if err != nil {
				return err
			}
			return node.Probe(cmd.Context(), cfg)
		},
	}
	c.Flags().StringVar(&file, "config", "", "configuration file of the node (YAML)")
	c.Flags().StringVar(&address, "keeper", "", "address the keeper listens on")
	return c
}
