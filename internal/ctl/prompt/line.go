package prompt

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/waiting"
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

// Accept asks whether the user trusts settings that somebody else has written.
func Accept(ctx context.Context, a *cmdutil.App, effect string) error {
	answer, err := Line(ctx, a, effect+" Accept? [y/N] ")
	if !strings.EqualFold(answer, "y") && !strings.EqualFold(answer, "yes") {
		return cmp.Or(err, cmdutil.Usage("not accepted"))
	}
	return err
}
