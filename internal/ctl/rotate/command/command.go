// Package command rotates a password with two lines of the shell that the user provides.
package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/internal/ctl/run"
)

const (
	// exitRefused is the exit code with which the test command reports a wrong password.
	// Any other failure means that the result is unknown.
	exitRefused = 1
	// maxOutput is how much a command may print and still be quoted in an error.
	maxOutput = 4 << 10
)

// Target is the key command of a rotation file.
type Target struct {
	Names       []string `yaml:"users"`
	SetCommand  string   `yaml:"set"`
	TestCommand string   `yaml:"test"`

	dir string
}

// Complete checks the keys. The commands will run in dir.
func (t *Target) Complete(dir string) error {
	t.dir = dir
	switch {
	case strings.TrimSpace(t.SetCommand) == "":
		return dsv.Invalid("set", "is missing: give the command that makes a password valid")
	case strings.TrimSpace(t.TestCommand) == "":
		return dsv.Invalid("test", "is missing: give the command that tries a password")
	case len(t.Names) > 2 || len(t.Names) == 2 && t.Names[0] == t.Names[1]:
		return dsv.Invalid("users", "must name one user, or two who take turns")
	}
	for i, name := range t.Names {
		if err := target.CheckName(fmt.Sprintf("users[%d]", i), name, 256); err != nil {
			return err
		}
	}
	return nil
}

// Users implements target.Target.
func (t *Target) Users() []string { return t.Names }

// Set implements target.Target.
// Calling Wanted first only narrows the window for a stale worker: the command itself must reject a stale change.
func (t *Target) Set(ctx context.Context, c target.Change) error {
	if err := c.Wanted(ctx); err != nil {
		return err
	}
	return t.run(ctx, "set", t.SetCommand, c)
}

// Test implements target.Target.
func (t *Target) Test(ctx context.Context, c target.Credential) error {
	err := t.run(ctx, "test", t.TestCommand, c)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == exitRefused {
		return target.Refused(err)
	}
	return err
}

// run gives the command its input as one line of JSON. If ctx ends, it kills all that the command has started.
func (t *Target) run(ctx context.Context, name, line string, input any) error {
	var stdin bytes.Buffer
	encoder := json.NewEncoder(&stdin)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(input); err != nil {
		return err
	}
	var stderr output
	cmd := run.ShellCommand(ctx, line)
	cmd.Dir = t.dir
	cmd.Stdin = &stdin
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second
	switch err := run.WithDescendants(cmd); {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("the command %s was killed: %w", name, ctx.Err())
	default:
		return fmt.Errorf("the command %s: %w%s", name, err, stderr.quote())
	}
}

// output keeps the beginning of what a command prints.
type output struct{ text []byte }

func (o *output) Write(b []byte) (int, error) {
	o.text = append(o.text, b[:min(len(b), maxOutput-len(o.text))]...)
	return len(b), nil
}

// quote leaves out a line that was cut short, since a part of a password could not be recognized and masked.
func (o *output) quote() string {
	text := o.text
	if len(text) == maxOutput {
		text = text[:bytes.LastIndexByte(text, '\n')+1]
	}
	if text = bytes.TrimSpace(text); len(text) == 0 {
		return ""
	}
	return ": " + string(text)
}
