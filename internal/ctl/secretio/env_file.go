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

	size dotenv.Size // of the last file of ReadEnv, and the overlays since
}

// ReadEnv reads FILE or - and refuses it with all its faults.
func (o *EnvOptions) ReadEnv(ctx context.Context, a *cmdutil.App, name string) (*resolve.File, error) {
	o.size = dotenv.Size{}
	return o.readEnv(ctx, a, o.InputOptions, name)
}

// readEnv reads one more of the files that share the limits.
func (o *EnvOptions) readEnv(ctx context.Context, a *cmdutil.App, in InputOptions, name string) (*resolve.File, error) {
	saved, err := in.InputText(ctx, a, name, "a .env file", dotenv.MaxText)
	if err != nil {
		return nil, err
	}
	text, subject := saved.Reveal(), output.InputName(name)
	if o.size.Bytes > 0 {
		subject += ", together with the files before it,"
	}
	o.size = o.size.Add(text)
	if excess := o.size.Excess(); excess != "" {
		return nil, cmdutil.Usage(subject + " has more than " + excess + ", the limit for a .env file: remove what is not needed")
	}
	return terminal.Await(ctx, func() (*resolve.File, error) {
		// The values of a sops file are refused one by one, where they are used.
		if err := (foreign.Guard{Allow: true}).CheckFile(output.InputName(name), text); err != nil {
			return nil, err
		}
		e, err := resolve.Parse(name, text, o.LookupFor(a, name))
		if err != nil && len(dsv.AsError(err).Faults) > 0 {
			err = foreign.ExplainUnreadable(output.InputName(name), text, err)
		}
		return e, err
	})
}

// ReadOverlay is ReadEnv for a file that overrides variables of another. It may be empty, and has no enc().
func (o *EnvOptions) ReadOverlay(ctx context.Context, a *cmdutil.App, name string) (*resolve.File, error) {
	in := o.InputOptions
	in.AllowEmpty = true
	e, err := o.readEnv(ctx, a, in, name)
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
	e, err := o.ReadEnv(ctx, a, name)
	if err != nil {
		return nil, err
	}
	return e, o.Guard().CheckFile(output.InputName(name), e.Original)
}

// WithOutcome makes the refusal of a file say what it means for the program. Other errors stay as they are.
func WithOutcome(err error, outcome string) error {
	if e, ok := errors.AsType[*dsv.Error](err); ok && len(e.Faults) > 0 {
		e.Detail = strings.Replace(e.Detail, dotenv.NothingStored, outcome, 1)
	}
	return err
}
