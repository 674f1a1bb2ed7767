package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/dotenv"
)

// Exit codes of `run` where the program did not start, as shells have them.
const (
	exitNotRun      = 126
	exitNoSuchThing = 127
)

func runCommand(a *app) *cobra.Command {
	var r runner
	cmd := a.remote(&cobra.Command{
		Use: "run [--env-file FILE] [--only NAME,…] -- PROGRAM [ARGUMENT…]", Short: "Run a program with secrets in its environment", DisableFlagsInUseLine: true,
		Long: `Run a program with secrets in its environment. With --env-file, the program gets
that file's plain values and its secret()s. Without it, the program gets all
secrets of the namespace. "${APP_NAME}" is expanded from an earlier line or from
the environment; an unset variable is an error. With -n A,B each secret
comes from the last namespace that has it.

TLS_KEY=secret(KEY | file) gives the path of a file with the value. It lies in
memory, and no other user can read it. dsvctl stays as the parent, and removes
the file when the program ends.

The new variables replace existing ones, and most programs prefer them to their
own .env files. The program does not get dsvctl's own DSV_* variables. It
replaces dsvctl, so the terminal, signals and exit code are the program's.
Signals that were ignored, like SIGPIPE under systemd, may no longer be.

With --watch, dsvctl stays as the parent, and the token needs the verb watch:
  - When a secret changes, dsvctl restarts the program or sends it --signal.
    A restart also stops the program's children, except daemons.
  - While secrets cannot be read, the program keeps running with its values.
  - The token file is read again when it changes, so the token can be rotated.
  - dsvctl forwards signals, and exits with the program's exit code. On a
    terminal, SIGINT and SIGQUIT reach both processes directly.
  - The program can read a token file of its user. As root or on macOS, it
    can also read DSV_TOKEN from dsvctl.

Variables that can make a program run other code, like LD_PRELOAD, are refused
unless --allow names them. No such list is complete. If others may write to the
namespace, name the secrets with --env-file or --only.

Exit codes before the program starts: those of dsvctl; 126 it cannot be run; 127
it does not exist.`,
		Example: `  dsvctl run -n team-a/app --env-file .env.dsv -- npm start
  dsvctl run -n team-a/base,team-a/prod --watch --splay 30s -- ./server
  dsvctl run -n team-a/app --only PGPASSWORD -- psql`,
		Args: args(1, 1<<20),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if err := r.checkFlags(a, cmd); err != nil {
			return err
		}
		return withOutcome(r.run(cmd.Context(), a, c, list), notStarted)
	})
	f := cmd.Flags()
	f.SetInterspersed(false) // what follows the program is the program's
	f.StringArrayVar(&r.files, "env-file", nil, "take the variables from this file, its secret()s filled in")
	f.StringSliceVar(&r.only, "only", nil, "pass the variables of these names alone")
	f.StringSliceVar(&r.allow, "allow", nil, "also pass these names, which can make programs run other code, like PATH or NODE_OPTIONS")
	f.BoolVar(&r.watch, "watch", false, "stay as the parent, and restart the program when a secret changes")
	f.StringVar(&r.signal, "signal", "", "send this signal, like HUP, instead of restarting; secret files are renewed first, but variables stay")
	f.DurationVar(&r.grace, "grace", 10*time.Second, "time between SIGTERM and SIGKILL in a restart")
	f.DurationVar(&r.splay, "splay", 0, splayUsage)
	f.StringVar(&r.tempDir, "temp-dir", "", "folder for secret files, which should be in memory (default $RUNTIME_DIRECTORY, $XDG_RUNTIME_DIR or /dev/shm)")
	a.takesLayers(cmd)
	a.consistencyFlag(cmd)
	a.allowEmptyFlag(cmd)
	return cmd
}

// runner is dsvctl run.
type runner struct {
	files, only, allow []string
	tempDir            string
	watch              bool
	signal             string
	grace, splay       time.Duration
}

// reload returns the signal of --signal, or 0.
func (r *runner) reload() syscall.Signal {
	return unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(r.signal), "SIG"))
}

func (r *runner) checkFlags(a *app, cmd *cobra.Command) (err error) {
	switch {
	case slices.Contains(r.files, ""):
		return usage("--env-file is empty: is a variable not set? Leave it out if nothing is meant")
	case !r.watch && (cmd.Flags().Changed("signal") || cmd.Flags().Changed("grace")):
		return usage("--signal and --grace need --watch")
	case r.signal != "" && r.reload() == 0:
		return usage("--signal is none: write it like HUP or USR1")
	case len(r.files) > 1: // other programs read them all
		return usage("--env-file takes one file: join them, in bash with --env-file <(awk 1 FIRST SECOND)")
	}
	r.only, err = trimNames("--only", r.only)
	return cmp.Or(err, a.checkWatch(r.watch, r.splay))
}

func (r *runner) run(ctx context.Context, a *app, c *client.Client, argv []string) error {
	if _, err := exec.LookPath(argv[0]); err != nil && !slices.Contains(r.allow, "PATH") { // No secret is read in vain.
		return a.notRun(argv[0], err)
	}
	e, err := a.runFile(ctx, c, cmp.Or(r.files...), r.only)
	if err != nil {
		return err
	}
	var dir string
	if slices.ContainsFunc(e.file.References(), func(ref dotenv.Ref) bool { return ref.AsFile }) {
		var remove func()
		if dir, remove, err = a.runDir(r.tempDir); err != nil {
			return err
		}
		defer remove()
	}
	first, err := a.supply(ctx, c, e, r.allow, dir)
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	program, err := lookPath(argv[0], first.env)
	if err != nil {
		return a.notRun(argv[0], err)
	}
	if !r.watch && dir == "" {
		if err = syscall.Exec(program, argv, first.env); err == syscall.ENOENT {
			err = errors.New("is there, but not what runs it: look at its first line, like #!/bin/sh")
		}
		return a.notRun(argv[0], err)
	}
	s := supervisor{app: a, program: exec.Cmd{Path: program, Args: argv}, supply: first, reload: r.reload(), grace: r.grace}
	if r.watch {
		var stop func()
		if s.changes, stop, err = r.follower(c, e, first, dir).start(ctx, a, c, e.namespaces(e.file.References())); err != nil {
			return err
		}
		defer stop()
	}
	return s.run(ctx)
}

// follower keeps the supply of e current.
func (r *runner) follower(c *client.Client, e *envFile, first supply, dir string) *follower[supply] {
	read := func(ctx context.Context, a *app) (_ supply, err error) {
		now := e
		if e.made { // The namespace may have other secrets by now.
			if now, err = a.namespaceFile(ctx, c, r.only); err != nil {
				return supply{}, err
			}
		}
		next, err := a.supply(ctx, c, now, r.allow, dir)
		if next.outgrows(first.env) {
			err = usage("the new values are " + tooLarge)
		}
		return next, withOutcome(err, notRestarted)
	}
	return &follower[supply]{current: first, read: read, equal: supply.equal, splay: r.splay, stale: keepsValues}
}

// lookPath finds a program by the PATH that it will get, as env(1) does.
func lookPath(name string, env []string) (string, error) {
	ours := os.Getenv("PATH")
	for _, v := range env {
		if path, ok := strings.CutPrefix(v, "PATH="); ok && path != ours {
			_ = os.Setenv("PATH", path)   // It has no NUL.
			defer os.Setenv("PATH", ours) // A template may have ${PATH}, and be filled again.
		}
	}
	return exec.LookPath(name)
}

// Outcomes of run for a file that is refused.
const (
	notStarted   = "the program was not started"
	keepsValues  = "the program goes on with the values that it has"
	notRestarted = "the program was not restarted"
)

// withOutcome makes the refusal of a file say what it means for the program. Other errors stay as they are.
func withOutcome(err error, outcome string) error {
	if e, ok := errors.AsType[*dsv.Error](err); ok && len(e.Faults) > 0 {
		e.Detail = strings.Replace(e.Detail, dotenv.NothingStored, outcome, 1)
	}
	return err
}

// notRun says why a program did not start.
func (a *app) notRun(program string, err error) error {
	code := exitNotRun
	switch {
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		code, err = exitNoSuchThing, errors.New("there is no such program")
		if strings.ContainsAny(program, " =") {
			err = errors.New("there is no such program: for a line of the shell, write -- sh -c 'LINE'")
		}
	case errors.Is(err, syscall.E2BIG):
		err = errors.New("the values are " + tooLarge)
	case errors.Is(err, syscall.ENOEXEC):
		err = errors.New("is no program: does a script lack its first line, like #!/bin/sh?")
	}
	a.note("dsvctl: %s: %v", program, err)
	return exitError(code)
}
