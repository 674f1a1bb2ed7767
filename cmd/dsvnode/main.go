// Command dsvnode runs the processes of a cluster: a node, a keeper, the
// embedded broker, or all of them in one process for development.
//
// This package only parses flags and loads the configuration. `dsvnode serve` goes on in node.Serve, and the comment of
// package internal/node shows the way of a request.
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
	"github.com/dsvault/dsv/internal/base/flags"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

// Exit codes.
const (
	exitOK     = 0
	exitFailed = 1 // the process started, and then failed
	exitUsage  = 2 // bad flags or configuration, or a new node cannot reach its keepers
)

func main() { os.Exit(run()) }

func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, textfile.Interrupt) // A signal also ends any wait for a pipe or a terminal.
	if err := keeper.Harden(); err != nil {
		fmt.Fprintln(os.Stderr, "dsvnode: memory is not protected from core files:", err)
	}
	err := newRoot(catchHangups()).ExecuteContext(ctx)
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
	root := &cobra.Command{
		Use:           "dsvnode",
		Short:         "The processes of a DSV cluster",
		Version:       versionText(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return dsv.Invalid("", err.Error()) })
	root.AddCommand(
		serveCommand(h),
		bootstrapCommand(),
		keeperCommand(h),
		brokerCommand(h),
		devCommand(h),
		probeCommand(),
		versionCommand(),
	)
	flags.Adopt(root)
	return root
}
