// Command dsvnode runs the processes of a cluster: a node, a keeper, the
// embedded broker, or all of them in one process for development.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/keeper"
	"github.com/dsvault/dsv/internal/node"
)

// Exit codes.
const (
	exitOK     = 0
	exitFailed = 1 // it ran and could not go on
	exitUsage  = 2 // flags or configuration; or keepers that a new node cannot reach
)

func main() { os.Exit(run(os.Args[1:])) }

func run(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := keeper.Harden(); err != nil {
		fmt.Fprintln(os.Stderr, "dsvnode: memory is not protected from core files:", err)
	}
	root := newRoot(catchHangups())
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitOK
	}
	fmt.Fprintln(os.Stderr, "dsvnode:", err)
	if dsv.KindOf(err) == dsv.KindInvalid || errors.Is(err, dsv.ErrBootstrapKeeperUnreachable) {
		return exitUsage
	}
	return exitFailed
}

func newRoot(h hangups) *cobra.Command {
	root := &cobra.Command{Use: "dsvnode", Short: "The processes of a DSV cluster", SilenceUsage: true, SilenceErrors: true}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error {
		return &dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Detail: err.Error()}
	})
	root.AddCommand(serveCommand(h), bootstrapCommand(), keeperCommand(h), brokerCommand(h), devCommand(h), probeCommand(), versionCommand())
	return root
}

func versionCommand() *cobra.Command {
	return &cobra.Command{Use: "version", Short: "Print the build", Args: cobra.NoArgs, Run: func(cmd *cobra.Command, _ []string) {
		fmt.Fprintln(cmd.OutOrStdout(), node.Software())
	}}
}

// hangups are the SIGHUPs that this process gets: from log rotation, a service
// manager's reload, a closed terminal. They never end it: a node or a keeper
// that ends loses what it holds in memory only.
type hangups <-chan os.Signal

// catchHangups starts to catch SIGHUP. It also ignores SIGPIPE: if the reader of the output ends, with
// the terminal or by itself, writes fail but the process goes on.
func catchHangups() hangups {
	signal.Ignore(syscall.SIGPIPE)
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c
}

// envOr returns the value of a variable, or otherwise if it is not set.
func envOr(name, otherwise string) string {
	if v, ok := os.LookupEnv(name); ok {
		return v
	}
	return otherwise
}

// identityFlags reads no variables: DSV_CA belongs to dsvctl, and is often set in the shell
// that starts a keeper.
func identityFlags(c *cobra.Command, f *identity.Files) {
	c.Flags().StringVar(&f.CA, "ca", f.CA, "certificate of the CA (PEM)")
	c.Flags().StringVar(&f.Cert, "cert", f.Cert, "certificate (PEM)")
	c.Flags().StringVar(&f.Key, "key", f.Key, "private key (PEM, mode 0600)")
}

func telemetryFlags(c *cobra.Command, t *node.TelemetryConfig) {
	c.Flags().StringVar(&t.LogLevel, "log-level", envOr("DSV_LOG_LEVEL", t.LogLevel), "debug, info, warn or error")
	c.Flags().StringVar(&t.LogFormat, "log-format", envOr("DSV_LOG_FORMAT", t.LogFormat), "json or text")
}
