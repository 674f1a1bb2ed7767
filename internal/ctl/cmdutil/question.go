package cmdutil

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// Question is the confirmation of what cannot be undone. Where nobody can be asked, it takes --yes.
type Question struct {
	App *App
	cmd *cobra.Command
}

// Register attaches the question to a command, and adds the flag --yes.
func (q *Question) Register(a *App, cmd *cobra.Command) *cobra.Command {
	*q = Question{a, cmd}
	cmd.Flags().Bool("yes", false, "go on without asking for confirmation")
	return cmd
}

// Ask shows the effect of the command, and returns an error unless the user types the name of what is affected.
// Without a terminal, it returns an error that asks for --yes.
func (q *Question) Ask(name, effect string, list ...any) error {
	if q.IsWaived() {
		return nil
	}
	name = output.Sanitize(name)
	effect = output.Sanitize(fmt.Sprintf(effect, list...))
	if !q.Prompts() {
		return Usage(effect + ": give --yes")
	}
	q.App.Waiting.Stop()
	answer, err := AskLine(q.cmd.Context(), q.App, effect+". Type "+name+" to go on: ")
	if err != nil || answer != name && answer != name+":" { // A namespace may have its colon.
		return cmp.Or(err, Usage("not confirmed"))
	}
	return nil
}

// IsWaived reports whether Ask passes at once, because of --yes or --dry-run.
func (q *Question) IsWaived() bool {
	yes, _ := q.cmd.Flags().GetBool("yes")
	dryRun, _ := q.cmd.Flags().GetBool("dry-run") // It is false for a command without that flag.
	return yes || dryRun
}

// Prompts reports whether Ask would wait for an answer.
func (q *Question) Prompts() bool { return !q.IsWaived() && terminal.Is(q.App.Stdin) }

// IsTyped reports whether Ask would wait for a user who has typed this very command. A command asks about what can be
// undone only then, so that no script needs --yes for it.
func (q *Question) IsTyped() bool {
	return !q.IsWaived() && terminal.Interactive(q.App.Stdin, q.App.Stdout)
}
