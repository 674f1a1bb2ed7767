// Package process has what a node, a keeper and the embedded broker share as processes: signals, exit codes and log
// output, and for the last two also their flags and their metrics port. A keeper links it, so it must stay small.
package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

// Exit codes.
const (
	exitOK     = 0
	exitFailed = 1 // the process started, and then failed
	exitUsage  = 2 // bad flags or configuration, or a new node cannot reach its keepers
)

// Main runs the root command of a program until it returns, and returns the exit code. SIGINT and SIGTERM end the
// command's context.
func Main(root *cobra.Command) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, textfile.Interrupt) // A signal also ends any wait for a pipe or a terminal.
	if err := keeper.Harden(); err != nil {
		fmt.Fprintf(os.Stderr, "%s: memory is not protected from core files: %v\n", root.Name(), err)
	}
	root.SilenceUsage = true
	root.SilenceErrors = true
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return dsv.Invalid("", err.Error()) })
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitOK
	}
	fmt.Fprintf(os.Stderr, "%s: %v\n", root.Name(), err)
	if dsv.KindOf(err) == dsv.KindInvalid || errors.Is(err, dsv.ErrBootstrapKeeperUnreachable) {
		return exitUsage
	}
	return exitFailed
}

// AddVersion gives a program the flag --version and the command version, which print text.
func AddVersion(root *cobra.Command, text string) {
	root.Version = text
	root.AddCommand(&cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { fmt.Fprintln(cmd.OutOrStdout(), text) },
	})
}
