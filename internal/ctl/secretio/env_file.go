package secretio

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// EnvOptions are the flags of the commands that read a .env file. Each command adds those that it takes.
type EnvOptions struct {
	InputOptions
	ReadOptions
	Except []string // the keys or patterns that NamespaceFile leaves out
}

// ReadEnv reads FILE or - and refuses it with all its faults.
func (o *EnvOptions) ReadEnv(ctx context.Context, a *cmdutil.App, name string) (*resolve.File, error) {
	text, err := o.InputText(ctx, a, name, "a .env file", resolve.MaxFileSize)
	if err != nil {
		return nil, err
	}
	return terminal.Await(ctx, func() (*resolve.File, error) { return resolve.Parse(name, text.Reveal(), o.LookupFor(a, name)) })
}

// ReadOverlay is ReadEnv for a file that overrides variables of another. It may be empty, and has no enc().
func (o *EnvOptions) ReadOverlay(ctx context.Context, a *cmdutil.App, name string) (*resolve.File, error) {
	in := o.InputOptions
	in.AllowEmpty = true
	text, err := in.InputText(ctx, a, name, "a .env file", resolve.MaxFileSize)
	if err != nil {
		return nil, err
	}
	e, err := terminal.Await(ctx, func() (*resolve.File, error) { return resolve.Parse(name, text.Reveal(), o.LookupFor(a, name)) })
	if err != nil {
		return nil, err
	}
	if !e.Stores() {
		return e, nil
	}
	return e, cmp.Or(a.Settings.CheckNotPersonal(name), e.CheckStored())
}

// ReadEnvToStore is ReadEnv for a command that stores the file's plain values.
func (o *EnvOptions) ReadEnvToStore(ctx context.Context, a *cmdutil.App, name string) (*resolve.File, error) {
	text, err := o.InputText(ctx, a, name, "a .env file", resolve.MaxFileSize)
	if err != nil {
		return nil, err
	}
	return terminal.Await(ctx, func() (*resolve.File, error) {
		if err := o.Guard(a).CheckFile(output.InputName(name), text.Reveal()); err != nil {
			return nil, err
		}
		if _, faults := dotenv.Parse(text.Reveal()); len(faults) > 0 {
			return nil, foreign.ExplainUnreadable(output.InputName(name), text.Reveal(), dotenv.Refusal(name, faults))
		}
		return resolve.Parse(name, text.Reveal(), o.LookupFor(a, name))
	})
}

// WithOutcome makes the refusal of a file say what it means for the program. Other errors stay as they are.
func WithOutcome(err error, outcome string) error {
	if e, ok := errors.AsType[*dsv.Error](err); ok && len(e.Faults) > 0 {
		e.Detail = strings.Replace(e.Detail, dotenv.NothingStored, outcome, 1)
	}
	return err
}
