// Package prompt asks the user at a terminal, mostly to confirm what cannot be undone.
package prompt

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/cmd/dsvctl/internal/cmdutil"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/terminal"
)

// Question asks the user before a command does what cannot be undone. It never asks a script, because scripts written
// for earlier releases give no --yes.
type Question struct {
	App *cmdutil.App
	cmd *cobra.Command
}

// Register attaches the question to a command, and adds the flag --yes if the command lacks it.
func (q *Question) Register(a *cmdutil.App, cmd *cobra.Command) *cobra.Command {
	*q = Question{a, cmd}
	if cmd.Flags().Lookup("yes") == nil {
		cmd.Flags().Bool("yes", false, "do not ask for confirmation at a terminal")
	}
	return cmd
}

// IsDue reports whether Ask would prompt the user.
func (q *Question) IsDue() bool {
	yes, _ := q.cmd.Flags().GetBool("yes")
	dryRun, _ := q.cmd.Flags().GetBool("dry-run") // It is false for a command without that flag.
	return !yes && !dryRun && terminal.Interactive(q.App.Stdin, q.App.Stdout)
}

// Ask shows the effect of the command, and returns an error unless the user types the name of what is affected.
func (q *Question) Ask(name, effect string, list ...any) error {
	if !q.IsDue() {
		return nil
	}
	return ConfirmName(q.cmd.Context(), q.App, output.Sanitize(fmt.Sprintf(effect, list...)), output.Sanitize(name), false)
}
