package runcmd

import (
	"bytes"
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/fallback"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/render"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/run"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// NewRender returns the command dsvctl render.
func NewRender(a *cmdutil.App) *cobra.Command {
	var r renderer
	cmd := a.Remote(&cobra.Command{
		Use: "render TEMPLATE|-", Short: "Fill secrets into any text, such as a configuration file", Args: cmdutil.Args(1, 1),
		Long: `Replace each secret(NAME) of a text by its value, and write the result to
standard output or atomically to --out FILE. The secrets of a namespace are all
read at the same instant. After an error nothing is written. For a .env file,
use dsvctl env render.

In YAML, JSON, XML, TOML, INI, Java properties and shell scripts, a value is
escaped to suit its position. The language is detected from the file's name or
first lines. If the program that reads the file could misread a value, dsvctl
refuses it and says what to do. Under the data of a Kubernetes Secret, for
example, a value needs the filter b64.

A filter names the language or the program, or encodes the value:
  secret(NAME | json)       a string of JSON; also yaml, toml
  secret(NAME | sh)         one word of a shell
  secret(NAME | xml)        the text of an element or attribute
  secret(NAME | properties) a value of Java properties
  secret(NAME | compose)    YAML for Docker Compose, with $$ for $
  secret(NAME | mysql)      INI for MySQL; also php, git, configparser, goini
  secret(NAME | text)       for a program that takes the string literally
  secret(NAME | urlencode)  a part of a URL
  secret(NAME | b64)        base64
  secret(NAME | raw)        unchecked and as it is, like a certificate

Write secret\( for the text "secret(" itself.

With --watch, dsvctl keeps the file current until it is stopped, and the token
needs the watch right. While secrets cannot be read, or after one of them was
moved, purged or destroyed, the file stays as it is.

If the --exec command fails, it is repeated every 5 seconds. One that runs for
10 seconds is reported. The file stays current meanwhile, and the command is run
again when it has ended.`,
		Example: `  dsvctl render -n team-a/app config.yaml.dsv --out config.yaml
  dsvctl render nginx.conf.dsv --out nginx.conf --watch --exec 'nginx -s reload'`,
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if err := r.checkFlags(a, list[0]); err != nil {
			return err
		}
		if err := r.load(cmd.Context(), a, list[0]); err != nil {
			return err
		}
		return r.run(cmd.Context(), a, c)
	})
	f := cmd.Flags()
	f.StringVar(&r.out.Name, "out", "", "write to this file and not to standard output")
	f.StringVar(&r.out.Mode, "mode", "", "permissions of the --out file, like 640 (0600 for a new one)")
	f.BoolVar(&r.watch, "watch", false, "keep running, and rewrite the file when a secret changes")
	f.StringVar(&r.command, "exec", "", "run this shell command after the file is written")
	f.DurationVar(&r.splay, "splay", 0, secretio.SplayUsage)
	r.AtFlag(cmd, "use the values as they were at this time")
	r.ConsistencyFlag(cmd)
	r.TakesLayers(a, cmd)
	r.offline.Register(a, cmd)
	return cmd
}

// renderer is dsvctl render.
type renderer struct {
	secretio.ReadOptions
	out     secretio.OutFlags
	watch   bool
	command string
	splay   time.Duration
	offline secretio.FallbackFlags

	template *render.Template
	scope    resolve.Scope
	fallback *fallback.File // nil without --fallback
}

func (r *renderer) checkFlags(a *cmdutil.App, template string) error {
	switch {
	case a.Flags.Output != "":
		return cmdutil.Usage("-o has no meaning here: --out FILE writes a file")
	case r.out.Name == "" && (r.watch || r.command != ""):
		return cmdutil.Usage("--watch and --exec need --out FILE")
	}
	if err := r.CheckWatch(r.watch, r.splay); err != nil {
		return err
	}
	return r.out.Check(template, "")
}

func (r *renderer) load(ctx context.Context, a *cmdutil.App, name string) error {
	in := secretio.InputOptions{AllowEmpty: true} // An empty template gets a better error below.
	saved, err := in.Input(ctx, a, name, "a template", resolve.MaxFileSize)
	if err != nil {
		return err
	}
	if _, err := textfile.ToUTF8(saved.Reveal()); err != nil {
		return cmdutil.Usage(output.InputName(name) + " " + err.Error())
	}
	var faults []dsv.Fault
	template, err := terminal.Await(ctx, func() (t *render.Template, _ error) {
		t, faults = render.Parse(saved.Reveal(), name, r.out.Name)
		return t, nil
	})
	if err != nil {
		return err
	}
	if len(faults) > 0 {
		return dotenv.Refusal(name, faults)
	}
	if len(template.References()) == 0 { // It may be the rendered file, and --out the template.
		return cmdutil.Usage(output.InputName(name) + " has no secret(NAME), so it is not a template; nothing was written")
	}
	r.template = template
	if r.scope, err = resolve.NewScope(name, template.References(), r.LookupFor(a, name)); err != nil {
		return err
	}
	r.fallback, err = r.offline.Open(a, &r.ReadOptions, fallback.Subject{Template: saved.Reveal()}, name, r.out.Name)
	return err
}

// fetcher returns the call that reads the template's secrets into the scope.
func (r *renderer) fetcher(a *cmdutil.App, c *client.Client) fallback.FetchFunc {
	return func(ctx context.Context) (resolve.Answer, error) {
		return r.scope.FetchAnswer(ctx, c, a.Note, r.template.References())
	}
}

// fill returns the text with the values that were read, and wipes these.
func (r *renderer) fill(ctx context.Context, a *cmdutil.App) ([]byte, error) {
	defer r.scope.Wipe()
	values, faults := r.template.Values(r.scope.Lookup)
	if len(faults) > 0 {
		return nil, r.scope.Refuse(faults)
	}
	text, err := terminal.Await(ctx, func() (text []byte, _ error) {
		text, faults = r.template.Render(values)
		return text, nil
	})
	if err == nil && len(faults) > 0 {
		return nil, r.scope.Refuse(faults)
	}
	r.scope.InUse = r.scope.Sources(r.template.References())
	return text, err
}

func (r *renderer) run(ctx context.Context, a *cmdutil.App, c *client.Client) error {
	if err := r.fallback.Read(ctx, r.fetcher(a, c), r.scope.Restore); err != nil {
		return err
	}
	text, err := r.fill(ctx, a)
	if err != nil {
		return err
	}
	a.Credentials(c).Withhold(nil)
	var changes <-chan []byte
	if r.watch {
		f := run.Follower[[]byte]{
			Current: text, Equal: bytes.Equal, Splay: r.splay, StaleNote: r.out.Name + " keeps its current values",
			Read: func(ctx context.Context, notes io.Writer) ([]byte, error) {
				if err := r.fallback.Renew(ctx, r.fetcher(a.WithStderr(notes), c)); err != nil {
					return nil, err
				}
				return r.fill(ctx, a)
			},
			Note: a.Note, Report: a.ShowError, Fallback: r.fallback, Secrets: r.scope.Secrets(r.template.References()),
		}
		var stop func()
		if changes, stop, err = f.Start(ctx, c, r.scope.Watched(r.template.References())); err != nil {
			return err
		}
		defer stop()
	}
	if err := secretio.WriteOut(ctx, a, &r.out, text); err != nil {
		return err
	}
	a.Waiting.Stop()
	if !r.watch {
		return r.notify(ctx, a)
	}
	a.Note("dsvctl: %s is written; watching for changes", r.out.Name)
	r.keepCurrent(ctx, a, text, changes)
	return nil
}

// slowExec is how long the command of --exec may run before dsvctl says that it has not ended.
const slowExec = 10 * time.Second

// keepCurrent runs the command for the text that is written, and then publishes each change until ctx ends. A command
// that has not ended does not hold the file back. It is run again when it has, so two never run at once.
func (r *renderer) keepCurrent(ctx context.Context, a *cmdutil.App, text []byte, changes <-chan []byte) {
	var ended chan error // of the command, while one runs
	var retry <-chan time.Time
	failed := func(err error) {
		if err != nil && ctx.Err() == nil {
			a.Note("dsvctl: %v; trying again in %s", err, run.RetryInterval)
			retry = time.After(run.RetryInterval)
		}
	}
	for needsExec := true; ; {
		if needsExec && ended == nil && r.command != "" {
			needsExec, ended = false, make(chan error, 1)
			go func(ended chan<- error) { ended <- r.notify(ctx, a) }(ended)
		}
		select {
		case <-ctx.Done():
			if ended != nil {
				<-ended
			}
			return
		case err := <-ended:
			if ended = nil; !needsExec {
				failed(err)
			}
			continue
		case <-retry:
		case text = <-changes:
			a.Note("dsvctl: a secret has changed; writing %s", r.out.Name)
			if ended != nil {
				a.Note("dsvctl: the command of --exec is still running, and will be run again when it ends")
			}
		}
		retry = nil
		err := secretio.WriteOut(ctx, a, &r.out, text)
		needsExec = needsExec || err == nil
		failed(err)
	}
}

// notify runs the command of --exec, which gets neither the token nor standard input.
func (r *renderer) notify(ctx context.Context, a *cmdutil.App) error {
	if r.command == "" {
		return nil
	}
	slow := time.AfterFunc(slowExec, func() {
		a.Note("WARNING: the command of --exec has not ended after %s. It should only notify a program that %s has changed, and then exit; "+
			"to start the program itself, use dsvctl run", slowExec, r.out.Name)
	})
	defer slow.Stop()
	if err := run.Shell(ctx, r.command, a.Stdout, a.Stderr); err != nil {
		return cmdutil.Usage(r.out.Name + " is written, but the command of --exec has failed: " + err.Error())
	}
	return nil
}
