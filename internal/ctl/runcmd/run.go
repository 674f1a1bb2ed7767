// Package runcmd implements the commands that supply programs with secrets and follow their changes: dsvctl run, render
// and watch.
package runcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/fallback"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/run"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// New returns the command dsvctl run.
func New(a *cmdutil.App) *cobra.Command {
	var r runner
	r.Pinned = true
	cmd := a.Remote(&cobra.Command{
		Use: "run [--env-file FILE] [--only NAME,…] -- PROGRAM [ARGUMENT…]", Short: "Run a program with secrets in its environment", DisableFlagsInUseLine: true,
		Long: `Run a program with secrets in its environment.

With --env-file, the program gets that file's plain values and its secret()s.
Without it, the program gets all secrets of the namespace, and does not start
while one of them has expired, unless --except leaves it out. "${APP_NAME}" is
expanded from an earlier line or from the environment; an unset variable is an
error. In an environment, each secret comes from the last layer that has it: see
dsvctl ns inherit. A project can name the .env file, and a personal file that
overrides it: see dsvctl setup. Of several --env-file, the last one wins. An
override also reaches the values that are built from its variable.

--at pins a release to the values of a time. A secret that dsvctl rotate renews
keeps its current value, since its old passwords no longer work.

TLS_KEY=secret(KEY | file) gives the path of a file with the value. The file is
kept in memory, and no other user can read it. dsvctl stays as the parent, and
removes the file when the program ends.

The new variables replace existing ones, and most programs prefer them to their
own .env files. Of dsvctl's variables, the program gets only DSV_CONTEXT,
DSV_ENVIRONMENT and DSV_FINGERPRINT. It gets no other variable that has dsvctl's
token, like VAULT_TOKEN, unless --allow names it.

The program replaces dsvctl, so the terminal, signals and exit code are the
program's. Signals that were ignored, like SIGPIPE under systemd, may no longer
be. If dsvctl stays as the parent, it forwards signals, and ends with the
program's exit code or by its signal. As process 1, it also reaps orphans.

With --watch, dsvctl stays as the parent, and the token needs the watch right:
  - When a secret changes, dsvctl restarts the program or sends it --signal.
    A restart also stops the program's children, except daemons.
  - While secrets cannot be read, the program keeps running with its values.
    The same holds after a secret expires, until it is replaced or deleted.
  - If a secret that overrides a lower layer is moved, purged or destroyed, the
    program keeps its values too. It gets the lower layer's value only if you
    delete the override, or move it into that layer.
  - The token file is read again when it changes, so the token can be rotated.
  - The program runs as the same user, so it can read the token file. As root or
    on macOS, it can also read DSV_TOKEN from dsvctl's environment.

` + maskHelp + `

Variables that can make a program run other code, like LD_PRELOAD, are refused
unless --allow names them. No such list is complete. If others may write to the
namespace, name the secrets with --env-file or --only.

If the program does not start, the exit code is 126 if it cannot be run, 127 if
it does not exist, and otherwise one of dsvctl's own.`,
		Example: `  dsvctl run -n team-a/app --env-file .env.dsv -- npm start
  dsvctl run -e prod --watch --splay 30s -- ./server
  dsvctl run -n team-a/app --only PGPASSWORD -- psql`,
		Args: cmdutil.Args(1, 1<<20),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if err := r.checkFlags(cmd); err != nil {
			return err
		}
		err := r.run(cmd.Context(), a, c, list)
		if _, ended := errors.AsType[run.Exit](err); !ended && cmd.Context().Err() != nil {
			return run.KilledBy(syscall.SIGINT) // A script must stop at Ctrl-C, also before the program has started.
		}
		return secretio.WithOutcome(err, notStarted)
	})
	f := cmd.Flags()
	f.SetInterspersed(false) // The flags after the program's name belong to the program.
	f.StringArrayVar(&r.files, "env-file", nil, "read the variables from this file, and fill in its secrets; repeat for more")
	f.BoolVar(&r.noEnvFile, "no-env-file", false, "ignore the project's .env file and personal file")
	cmd.MarkFlagsMutuallyExclusive("env-file", "no-env-file")
	f.StringSliceVar(&r.only, "only", nil, "pass only these variables")
	f.StringSliceVar(&r.Except, "except", nil, "without a .env file: leave out these keys or patterns")
	cmd.MarkFlagsMutuallyExclusive("only", "except")
	f.StringSliceVar(&r.allow, "allow", nil, "also pass these variables, "+
		"although they can make programs run other code (like NODE_OPTIONS), hold dsvctl's token, "+
		"are ciphertext or point into another vault")
	f.BoolVar(&r.watch, "watch", false, "stay as the parent, and restart the program when a secret changes")
	f.BoolVar(&r.mask, "mask", false, maskUsage)
	f.StringVar(&r.signal, "signal", "", "send this signal, like HUP, instead of restarting; secret files are updated first, but variables cannot change")
	f.DurationVar(&r.grace, "grace", 10*time.Second, "time between SIGTERM and SIGKILL in a restart")
	f.DurationVar(&r.splay, "splay", 0, secretio.SplayUsage)
	f.StringVar(&r.tempDir, "temp-dir", "", "folder for secret files, which should be in memory (default $RUNTIME_DIRECTORY, $XDG_RUNTIME_DIR or /dev/shm)")
	r.TakesLayers(a, cmd)
	r.offline.Register(a, cmd)
	r.AtFlag(cmd, "pass the values as they were at this time")
	r.ConsistencyFlag(cmd)
	r.AllowEmptyFlag(cmd)
	return cmd
}

// runner is dsvctl run.
type runner struct {
	secretio.EnvOptions
	files, only, allow []string
	tempDir            string
	watch, noEnvFile   bool
	mask               bool
	signal             string
	grace, splay       time.Duration
	offline            secretio.FallbackFlags

	template *resolve.File   // nil if the program gets the secrets of its namespaces
	overlays []*resolve.File // the files that override variables of either
	fallback *fallback.File  // nil without --fallback
	inUse    resolve.Sources // of the values that the program has

	credentials run.Credentials
}

func (r *runner) checkFlags(cmd *cobra.Command) error {
	usesSignals := cmd.Flags().Changed("signal") || cmd.Flags().Changed("grace")
	switch {
	case slices.Contains(r.files, ""):
		return cmdutil.Usage("--env-file is empty: is a variable not set? Give it a value, or leave it out")
	case usesSignals && runtime.GOOS == "windows":
		return cmdutil.Usage("Windows has no signals, so a restart kills the program at once: leave --signal and --grace out")
	case usesSignals && !r.watch:
		return cmdutil.Usage("--signal and --grace need --watch")
	case r.signal != "" && run.SignalNamed(r.signal) == 0:
		return cmdutil.Usage("--signal is not a known signal: give a name like HUP or USR1")
	}
	return cmp.Or(cmdutil.CheckNames("--only", r.only), secretio.RefuseEmptyLists(cmd), r.CheckWatch(r.watch, r.splay))
}

// envFiles returns the name of the template, or "" if the program gets the secrets of its namespaces, and the names of
// the files that override it.
func (r *runner) envFiles(a *cmdutil.App) (template string, overlays []string, _ error) {
	switch {
	case len(r.files) > 0:
		return r.files[0], r.files[1:], nil
	case r.noEnvFile:
		return "", nil, nil
	}
	template, err := a.Settings.ProjectTemplate()
	if err != nil {
		return "", nil, err
	}
	personal, err := a.Settings.PersonalFile()
	if personal != "" {
		overlays = []string{personal}
	}
	return template, overlays, err
}

// load reads the .env files and the key of the fallback. It asks no node.
func (r *runner) load(ctx context.Context, a *cmdutil.App) error {
	name, overlays, err := r.envFiles(a)
	if err != nil {
		return err
	}
	if name != "" && len(r.Except) > 0 {
		return cmdutil.Usage("--except is for a whole namespace: choose the variables of " + name + " with --only")
	}
	subject := fallback.Subject{Only: r.only, Except: r.Except}
	if name != "" {
		if r.template, err = r.ReadEnv(ctx, a, name); err != nil {
			return err
		}
		subject.Template = r.template.Original
	}
	for _, name := range overlays {
		e, err := r.ReadOverlay(ctx, a, name)
		if err != nil {
			return err
		}
		r.overlays = append(r.overlays, e)
		subject.Template = slices.Concat(subject.Template, []byte{0}, e.Original) // No .env file has a NUL.
	}
	if r.template != nil {
		if err := cmp.Or(r.template.Combine(r.overlays, r.only), r.template.CheckStored()); err != nil {
			return err
		}
	}
	r.fallback, err = r.offline.Open(a, &r.ReadOptions, subject, append([]string{name}, overlays...)...)
	return err
}

// neededKeys returns the keys that a program without a template needs. It returns nil for all, also if an overlay makes
// a variable of --only of others, which may or may not be secrets.
func (r *runner) neededKeys() []string {
	usesOthers := func(e *resolve.File) bool { return len(e.Parsed.Needs(r.only)) > len(r.only) }
	if slices.ContainsFunc(r.overlays, usesOthers) {
		return nil
	}
	return r.only
}

// namespaceFile returns the file of a program without a template. It has the secrets of names, or all if there is none.
func (r *runner) namespaceFile(ctx context.Context, a *cmdutil.App, c *client.Client, names []string) (*resolve.File, error) {
	e, err := r.NamespaceFile(ctx, a, c, names...)
	if err != nil {
		return nil, err
	}
	return e, e.Combine(r.overlays, r.only)
}

// read returns the program's .env file with its values. Only before its start may they come from the fallback.
func (r *runner) read(ctx context.Context, a *cmdutil.App, c *client.Client, isRunning bool) (e *resolve.File, err error) {
	e = r.template
	fetch := func(ctx context.Context) (_ resolve.Answer, err error) {
		if r.template == nil { // The namespace may have other secrets by now.
			if e, err = r.namespaceFile(ctx, a, c, r.neededKeys()); err != nil {
				return resolve.Answer{}, err
			}
		}
		e.InUse = r.inUse
		e.WithMarks = r.mask
		return run.Fetch(ctx, c, a.Note, e, r.allow)
	}
	restore := func(earlier resolve.Answer) (err error) {
		if r.template == nil {
			names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(earlier.Names, r.only))))
			if e, err = r.namespaceFile(ctx, a, c, names); err != nil {
				return err
			}
		}
		return run.Restore(e, r.allow, earlier)
	}
	if isRunning {
		err = r.fallback.Renew(ctx, fetch)
	} else {
		err = r.fallback.Read(ctx, fetch, restore)
	}
	return e, err
}

func (r *runner) run(ctx context.Context, a *cmdutil.App, c *client.Client, argv []string) error {
	if _, err := run.Find(argv, run.Inputs{}); err != nil && !slices.Contains(r.allow, "PATH") { // No secret is read in vain.
		return err
	}
	if err := r.load(ctx, a); err != nil {
		return err
	}
	r.credentials = a.Credentials(c)
	for _, name := range r.credentials.Withhold(r.allow) {
		a.Note("note: the program does not get %s, which has dsvctl's token: --allow %[1]s passes it on", name)
	}
	e, err := r.read(ctx, a, c, false)
	if err != nil {
		return err
	}
	r.inUse = e.Sources(e.References())
	var dir string
	if slices.ContainsFunc(e.References(), func(ref dotenv.Ref) bool { return ref.AsFile }) {
		var remove func()
		if dir, remove, err = run.FileDir(a.Getenv, r.tempDir, a.Note); err != nil {
			return err
		}
		defer remove()
	}
	first, err := run.BuildInputs(a.Note, e, dir)
	if err := cmp.Or(err, r.credentials.Check(first, r.allow), ctx.Err()); err != nil {
		return err
	}
	program, err := run.Find(argv, first)
	if err != nil {
		return err
	}
	if run.CanReplace && !r.watch && !r.mask && dir == "" {
		return program.Replace(first)
	}
	s := run.Supervisor{
		Program: program, Streams: a.Streams(), Inputs: first, Reload: run.SignalNamed(r.signal), Grace: r.grace, Note: a.Note,
		Mask: r.mask,
	}
	if r.watch {
		var stop func()
		if s.Changes, stop, err = r.follower(a, c, e, first, dir).Start(ctx, c, e.Watched(e.References())); err != nil {
			return err
		}
		defer stop()
	}
	a.Waiting.Stop()
	ended, err := s.Run(ctx)
	return cmp.Or(err, error(ended))
}

// follower keeps the supply of e current.
func (r *runner) follower(a *cmdutil.App, c *client.Client, e *resolve.File, first run.Inputs, dir string) *run.Follower[run.Inputs] {
	read := func(ctx context.Context, notes io.Writer) (run.Inputs, error) {
		a := a.WithStderr(notes)
		now, err := r.read(ctx, a, c, true)
		if err != nil {
			return run.Inputs{}, secretio.WithOutcome(err, notRestarted)
		}
		sources := now.Sources(now.References())
		next, err := run.BuildInputs(a.Note, now, dir)
		if err = cmp.Or(next.CheckAfter(first), err, r.credentials.Check(next, r.allow)); err == nil {
			r.inUse = sources
		}
		return next, secretio.WithOutcome(err, notRestarted)
	}
	return &run.Follower[run.Inputs]{
		Current: first, Read: read, Equal: run.Inputs.Equal, Splay: r.splay, StaleNote: run.KeepsValuesNote, Note: a.Note, Report: a.ShowError,
		Fallback: r.fallback, Secrets: e.Secrets(e.References()),
	}
}

// NewCleanup returns the hidden command that runs as the second process of [run.FileDir].
func NewCleanup(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use: run.CleanupCommand + " DIR", Hidden: true, Args: cmdutil.Args(1, 1),
		RunE: func(_ *cobra.Command, list []string) error { return run.Cleanup(list[0], a.Stdin) },
	}
}

// NewWitness returns the hidden command with which run tells the signals of its terminal from those of kill.
func NewWitness(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use: run.WitnessCommand, Hidden: true, Args: cmdutil.Args(0, 0),
		RunE: func(*cobra.Command, []string) error { return run.Witness(a.Stdin, a.Stdout) },
	}
}

// Outcomes of run for a file that is refused.
const (
	notStarted   = "the program was not started"
	notRestarted = "the program was not restarted"
)
