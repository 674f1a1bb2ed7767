// Command dsvctl is the command-line client of a DSV cluster, for users and for operators.
//
// This package only assembles the tree of commands, and provides the help and the aliases. Under internal/, each
// package whose name ends in cmd implements one group of commands. All groups share the core cmdutil, and the other
// packages there are helpers that several groups need. The tests here run the whole program.
package main

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/run"
)

func main() {
	postponeFirstGC()
	os.Exit(execute())
}

// postponeFirstGC lets the heap grow to 32 MB before the first collection, so most commands end without one.
func postponeFirstGC() {
	if os.Getenv("GOGC") != "" {
		return
	}
	usual := debug.SetGCPercent(800)
	garbage := new(*byte) // An object with a pointer shares its memory with no other, so the next collection frees it.
	runtime.AddCleanup(garbage, func(percent int) { debug.SetGCPercent(percent) }, usual)
}

// execute is main with its exit code as a value.
func execute() int {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	for _, s := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		if !signal.Ignored(s) { // Shells make background jobs ignore it.
			ctx, stop = signal.NotifyContext(ctx, s)
			defer stop()
			context.AfterFunc(ctx, stop) // A second Ctrl-C ends a command that ignores the first.
		}
	}
	context.AfterFunc(ctx, textfile.Interrupt)
	a := &cmdutil.App{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Getenv: os.Getenv}
	root := newRoot(a)
	acceptVersionFlag(a, root, os.Args[1:])
	refuseTwoNamespaces(root, os.Args[1:])
	adaptToSystem(a, root)
	cmd, err := root.ExecuteContextC(ctx)
	if err != nil {
		stopShell(a, cmd)
	}
	code := a.Report(ctx, err)
	if ended, ok := errors.AsType[run.Exit](err); ok {
		ended.Raise()
	}
	return code
}

func versionCommand(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Args: cmdutil.Args(0, 0),
		Example: "  dsvctl version",
		RunE:    func(*cobra.Command, []string) error { return printVersion(a) },
	}
}

func printVersion(a *cmdutil.App) error {
	v := struct {
		Version string `json:"version"`
		Go      string `json:"go"`
	}{version.Build(), runtime.Version()}
	return a.Print(v, func(w io.Writer) { output.Row(w, "dsvctl "+v.Version+" "+v.Go) })
}
