package cmdutil

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// AskLine asks at the terminal for an answer that is not secret.
func AskLine(ctx context.Context, a *App, question string) (string, error) {
	io.WriteString(a.Stderr, question)
	return terminal.Await(ctx, func() (string, error) {
		line, err := bufio.NewReader(a.Stdin).ReadString('\n') // a terminal gives one line at a time
		if err != nil {
			err = Usage("not confirmed")
		}
		return strings.TrimSpace(line), err
	})
}

// AskToAccept asks whether the user trusts settings that somebody else has written.
func AskToAccept(ctx context.Context, a *App, effect string) error {
	answer, err := AskLine(ctx, a, effect+" Accept? [y/N] ")
	if !strings.EqualFold(answer, "y") && !strings.EqualFold(answer, "yes") {
		return cmp.Or(err, Usage("not accepted"))
	}
	return err
}
