package prompt

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/dsvault/dsv/cmd/dsvctl/internal/cmdutil"
	"github.com/dsvault/dsv/internal/cli/terminal"
	"github.com/dsvault/dsv/internal/cli/waiting"
)

// Line asks at the terminal for an answer that is not secret.
func Line(ctx context.Context, a *cmdutil.App, question string) (string, error) {
	io.WriteString(a.Stderr, question)
	return waiting.Await(ctx, func() (string, error) {
		line, err := bufio.NewReader(a.Stdin).ReadString('\n') // a terminal gives one line at a time
		if err != nil {
			err = cmdutil.Usage("not confirmed")
		}
		return strings.TrimSpace(line), err
	})
}

// ConfirmName shows the effect of a command and makes the user type a name to confirm it, unless yes is set.
func ConfirmName(ctx context.Context, a *cmdutil.App, effect, name string, yes bool) error {
	if yes {
		return nil
	}
	if !terminal.Is(a.Stdin) {
		return cmdutil.Usage(effect + ": give --yes")
	}
	answer, err := Line(ctx, a, effect+". Type "+name+" to go on: ")
	if err != nil || answer != name && answer != name+":" { // A namespace may have its colon.
		return cmp.Or(err, cmdutil.Usage("not confirmed"))
	}
	return nil
}

// ConfirmLoss asks before a command that cannot be undone, unless yes was given.
func ConfirmLoss(ctx context.Context, a *cmdutil.App, command string, p fmt.Stringer, yes bool) error {
	return ConfirmName(ctx, a, command+" in "+a.ClusterName()+" cannot be undone", p.String(), yes)
}

// Accept asks whether the user trusts settings that somebody else has written.
func Accept(ctx context.Context, a *cmdutil.App, effect string) error {
	answer, err := Line(ctx, a, effect+" Accept? [y/N] ")
	if !strings.EqualFold(answer, "y") && !strings.EqualFold(answer, "yes") {
		return cmp.Or(err, cmdutil.Usage("not accepted"))
	}
	return err
}
