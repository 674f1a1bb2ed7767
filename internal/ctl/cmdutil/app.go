// Package cmdutil is the core that all commands of dsvctl share: the streams, the settings, the client, questions,
// printing and the report of errors. It imports no group of commands.
package cmdutil

import (
	"io"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/audit/readers"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/run"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// App is what every command shares: the streams, the environment, the global flags and the credentials. A command keeps
// its own flags in a type of its own package.
type App struct {
	Stdin          *os.File
	Stdout, Stderr io.Writer
	Getenv         func(string) string
	StdinRead      bool // A "-" on the command line has consumed Stdin.
	Waiting        *terminal.Notice
	meter          *output.Meter
	stepLog        *stepLog            // see ReportsSteps
	warnOfLag      func(time.Duration) // nil unless the command reads with --consistency local
	givenLayers    []dsv.Namespace     // see WithLayers
	plain          []dsv.Namespace     // those that Effect has found to be in no environment
	noted          []string            // see noteOnce
	agentSuffix    string              // see Scanning

	Flags    Options // the global flags as they were given
	Settings Settings

	AdminFile        string     // the value of --admin-token-file
	AdoptedAdmin     dsv.Secret // a backup token that was given as the ordinary token
	ObserverSettings *Settings  // Settings before signing.Command removed the ordinary token
}

// Prepare loads the settings and starts the progress display. It runs before every command.
func (a *App) Prepare(cmd *cobra.Command) error {
	if err := a.Load(cmd); err != nil {
		return err
	}
	a.Settings.Namespace = BareNamespace(a.Settings.Namespace) // It may come from a variable or a file.
	trimNameLists(cmd)
	a.meter = new(output.Meter)
	if f := cmd.Flag("consistency"); f != nil && f.Value.String() == string(dsv.Local) {
		a.warnOfLag = lagWarner(a)
	}
	cmd.SetContext(startWaitNotice(cmd.Context(), a))
	return nil
}

// lagWarner returns a function that warns of a lagging node at its first call.
func lagWarner(a *App) func(time.Duration) {
	var once sync.Once
	return func(lag time.Duration) {
		once.Do(func() {
			a.Note("warning: the node is lagging behind, so this answer may lack the changes of the last %s: dsvctl status says why",
				max(lag.Round(time.Second), time.Second))
		})
	}
}

// Remote sets run as the body of cmd, and passes it a client of the cluster.
func (a *App) Remote(cmd *cobra.Command, run func(*cobra.Command, *client.Client, []string) error) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, list []string) error {
		c, err := a.Client()
		if err != nil {
			return err
		}
		return run(cmd, c, list)
	}
	return cmd
}

// Scanning declares that cmd reads values only in order to search for them. Its clients tell the
// nodes, so that the audit log does not take the caller for a user of those values.
func (a *App) Scanning(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, list []string) error {
		a.agentSuffix = readers.ScanAgent
		return run(cmd, list)
	}
	return cmd
}

// ScanClient returns a client like those of [App.Scanning], for a command that also reads values for their own sake.
func (a *App) ScanClient() (*client.Client, error) {
	own := *a
	own.agentSuffix = readers.ScanAgent
	return own.Client()
}

// Streams returns the standard streams for a child process.
func (a *App) Streams() run.Streams { return run.Streams{In: a.Stdin, Out: a.Stdout, Err: a.Stderr} }
