package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/process"
)

// devPort is the first of the block of ports that `dev` takes on loopback.
const devPort = 8400

func devCommand(h process.Hangups) *cobra.Command {
	opt := dev.Options{FirstPort: devPort}
	logging := process.Log{Level: "warn", Format: "text"}
	var noContext bool
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a whole cluster in this process, for development",
		Long: "Run five nodes, three keepers and the embedded broker in this process.\n" +
			"Add a context for dsvctl, which is current if no other cluster is configured, and print exports for other clients.\n" +
			"The data directory survives a restart. INSECURE: the keepers' shares are on disk, too.\n" +
			"With --memory no file is written, not even a context, and the exports hold the token itself.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if opt.Memory && cmd.Flags().Changed("dir") {
				return dsv.Invalid("dir", "has no meaning with --memory, which writes no file")
			}
			return runDev(cmd, opt, logging, h, !noContext && !opt.Memory)
		},
	}
	c.Flags().StringVar(&opt.Dir, "dir", process.EnvOr("DSV_DEV_DIR", defaultDevDir()), "cluster directory")
	c.Flags().BoolVar(&opt.Memory, "memory", false, "keep everything in memory and write no file; gone when it ends")
	c.Flags().IntVar(&opt.FirstPort, "port", devPort, "first of 19 ports on loopback, when the cluster is made; 0 takes free ones")
	c.Flags().StringArrayVar(&opt.Protect, "protect", nil, "prefix to protect permanently, to try end-to-end mode; repeat for more")
	c.Flags().BoolVar(&noContext, "no-context", false, "leave the contexts of dsvctl as they are")
	logging.AddFlags(c.Flags())
	return c
}

func defaultDevDir() string {
	base := os.Getenv("XDG_STATE_HOME")
	if base == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "dsv-dev"
		}
		base = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(base, "dsv", "dev")
}

// addContext lets dsvctl find the cluster. If that fails, the exports still work.
func addContext(cmd *cobra.Command, c contexts.Context) {
	switch name, isCurrent, err := contexts.For(os.Getenv).AddDev(cmd.Context(), c); {
	case err != nil:
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: dsvctl has no context for this cluster, and needs the exports: %v\n", err)
	case isCurrent:
		fmt.Fprintf(cmd.OutOrStdout(), "# dsvctl needs none of them: this cluster is its current context, %s\n", name)
	default:
		fmt.Fprintf(cmd.OutOrStdout(), "# dsvctl needs none of them after: dsvctl context use %s\n", name)
	}
}

// printEndToEndUsage prints how to reach the protected prefixes, and adds a context for them if addsContext is set.
func printEndToEndUsage(cmd *cobra.Command, c *dev.Cluster, addsContext bool) {
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "# protected: %v; for end-to-end mode, add to the exports:\n#   %s\n", c.Protected(), c.EndToEndExport())
	if !addsContext {
		return
	}
	name, _, err := contexts.For(os.Getenv).AddDev(cmd.Context(), c.EndToEndContext())
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: dsvctl has no context for end-to-end mode: %v\n", err)
		return
	}
	fmt.Fprintf(out, "# or, without any export: dsvctl --context %s secret list\n", name)
}

func runDev(cmd *cobra.Command, opt dev.Options, logging process.Log, h process.Hangups, addsContext bool) error {
	log, level := logging.Logger(cmd.ErrOrStderr())
	configuredLevel := level.Level()
	if configuredLevel == slog.LevelWarn { // Until all nodes are up, each would warn that it is sealed and reaches no other.
		level.Set(slog.LevelError)
	}
	opt.Logger = log
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	c, err := dev.Start(ctx, opt)
	level.Set(configuredLevel)
	if running, ok := errors.AsType[*dev.RunningError](err); ok {
		if len(opt.Protect) > 0 {
			return dsv.Invalid("protect", "has done nothing, since another process runs this cluster: end that one first")
		}
		fmt.Fprintf(out, "# the cluster in %s runs already, in another process; paste into another shell:\n%s\n", opt.Dir, strings.Join(running.Exports, "\n"))
		if addsContext {
			addContext(cmd, running.Context)
		}
		return nil
	}
	inUse := errors.Is(err, syscall.EADDRINUSE)
	switch {
	case inUse && opt.Memory:
		return fmt.Errorf("%w: give --port 0 to take free ports", err)
	case inUse:
		return fmt.Errorf("%w: end the program that has this port, or make another cluster on free ports: dsvnode dev --dir DIR --port 0", err)
	case dsv.KindOf(err) == dsv.KindInvalid: // The error names the faulty input, and the log has nothing to add.
		return err
	case err != nil:
		return fmt.Errorf("%w (--log-level info tells more)", err)
	}
	if opt.Memory {
		fmt.Fprintln(out, "# a cluster in memory: everything is gone when it ends")
	} else {
		fmt.Fprintf(out, "# INSECURE, for development only: the keepers' shares lie in %s\n", filepath.Join(opt.Dir, "insecure-dev-keepers"))
	}
	fmt.Fprintln(out, "# five nodes, three keepers and a broker are up; these lines set up any client in another shell:")
	fmt.Fprintln(out, strings.Join(c.Exports(), "\n"))
	if addsContext {
		addContext(cmd, c.Context())
	}
	if len(opt.Protect) > 0 {
		printEndToEndUsage(cmd, c, addsContext)
	}
	fmt.Fprintf(out, "# the console is at %s/ui/; dsvctl ui opens it signed in\n", c.Endpoints()[0])
	fmt.Fprintln(out, "# dsvctl status; Ctrl-C ends the cluster")
	process.OnHangup(ctx, h, opt.Logger, func() error { return nil }) // The nodes reload their files by themselves.
	fmt.Fprintln(cmd.ErrOrStderr(), "stopping")
	if configuredLevel == slog.LevelWarn { // The nodes would warn that they lose each other.
		level.Set(slog.LevelError)
	}
	return c.Close()
}
