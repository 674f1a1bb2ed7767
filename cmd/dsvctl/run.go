package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/textfile"
)

// Exit codes of `run` where the program did not start, as shells have them.
const (
	exitNotRun      = 126
	exitNoSuchThing = 127
)

func runCommand(a *app) *cobra.Command {
	var files, only, allow []string
	var w watcher
	cmd := a.remote(&cobra.Command{
		Use: "run [--env-file FILE] [--only NAME,…] -- PROGRAM [ARGUMENT…]", Short: "Run a program with secrets in its environment", DisableFlagsInUseLine: true,
		Long: `Run a program with secrets in its environment. With --env-file, the program gets
that file's plain values and its secret()s. Without it, the program gets all
secrets of the namespace. "${APP_NAME}" is expanded from an earlier line or from
the environment; an unset variable is an error.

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
  dsvctl run -n team-a/app --only DB_PASSWORD -- sh -c 'echo "$DB_PASSWORD" | wc -c'`,
		Args: args(1, 1<<20),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		switch {
		case slices.Contains(files, ""):
			return usage("--env-file is empty: is a variable not set? Leave it out if nothing is meant")
		case !w.on && (cmd.Flags().Changed("signal") || cmd.Flags().Changed("grace")):
			return usage("--signal and --grace need --watch")
		case w.on && a.how == dsv.Local:
			return usage("--watch could miss a change with --consistency local")
		case len(files) > 1: // other programs read them all
			return usage("--env-file takes one file: join them, in bash with --env-file <(awk 1 FIRST SECOND)")
		}
		program, err := exec.LookPath(list[0])
		if err != nil && !slices.Contains(allow, "PATH") {
			return a.notRun(list[0], err)
		}
		if only, err = trimNames("--only", only); err != nil {
			return err
		}
		e, err := a.runFile(cmd.Context(), c, cmp.Or(files...), only)
		if err != nil {
			return withOutcome(err, notStarted)
		}
		again := func(ctx context.Context, a *app) (_ []string, err error) {
			now := e
			if clear(e.known); e.made { // the namespace may have other secrets by now
				if now, err = a.namespaceFile(ctx, c, only); err != nil {
					return nil, err
				}
			}
			return a.environment(ctx, c, now, allow)
		}
		env, err := a.environment(cmd.Context(), c, e, allow)
		if err != nil {
			return withOutcome(err, notStarted)
		}
		if err := cmd.Context().Err(); err != nil {
			return err
		}
		if i := slices.IndexFunc(env, func(v string) bool { return strings.HasPrefix(v, "PATH=") }); i >= 0 && slices.Contains(allow, "PATH") {
			_ = os.Setenv("PATH", env[i][len("PATH="):]) // as env(1) does
			if program, err = exec.LookPath(list[0]); err != nil {
				return a.notRun(list[0], err)
			}
		}
		if w.on {
			return w.run(cmd.Context(), a, c, e, exec.Cmd{Path: program, Args: list, Env: env}, again)
		}
		if err = syscall.Exec(program, list, env); err == syscall.ENOENT && program != "" {
			err = errors.New("is there, but not what runs it: look at its first line, like #!/bin/sh")
		}
		return a.notRun(list[0], err)
	})
	f := cmd.Flags()
	f.SetInterspersed(false) // what follows the program is the program's
	f.StringArrayVar(&files, "env-file", nil, "take the variables from this file, its secret()s filled in")
	f.StringSliceVar(&only, "only", nil, "pass the variables of these names alone")
	f.StringSliceVar(&allow, "allow", nil, "also pass these names, which can make programs run other code, like PATH or NODE_OPTIONS")
	f.BoolVar(&w.on, "watch", false, "stay as the parent, and restart the program when a secret changes")
	f.StringVar(&w.signal, "signal", "", "send this signal, like HUP, instead of restarting; the program must fetch the new values itself")
	f.DurationVar(&w.grace, "grace", 10*time.Second, "time between SIGTERM and SIGKILL in a restart")
	a.consistencyFlag(cmd)
	a.allowEmptyFlag(cmd)
	return cmd
}

// Outcomes of run for a file that is refused.
const (
	notStarted   = "the program was not started"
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
		err = errors.New("the values are too large for an environment, which takes 128 KiB each: pass some with --only, and write large ones to files")
	case errors.Is(err, syscall.ENOEXEC):
		err = errors.New("is no program: does a script lack its first line, like #!/bin/sh?")
	}
	a.note("dsvctl: %s: %v", program, err)
	return exitError(code)
}

// runFile reads the .env file, or makes one that names all secrets of the
// namespace, and keeps the names of only, if there are any.
func (a *app) runFile(ctx context.Context, c *client.Client, name string, only []string) (*envFile, error) {
	if name == "" {
		return a.namespaceFile(ctx, c, only)
	}
	e, err := a.readEnv(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(only) > 0 {
		faults := lists.Pick(only, func(n string) (dsv.Fault, bool) {
			missing := !slices.ContainsFunc(e.file.Assignments(), func(x dotenv.Assignment) bool { return x.Name == n && !x.Alone })
			return dsv.Fault{Name: n, Code: dsv.CodeInvalid, Detail: "has no value in " + name + ": check how the name is written"}, missing
		})
		if len(faults) > 0 {
			return nil, dotenv.Refusal(name, faults)
		}
		e.file, e.only = e.file.Only(e.file.Needs(only)), only
	}
	if e.stores() {
		return nil, e.encLeft()
	}
	return e, nil
}

func (e *envFile) encLeft() error {
	return usage(e.name + " has enc() left: store it first with dsvctl env encrypt " + e.name + " --in-place")
}

// namespaceFile is a .env file with a secret() for each of names; none is all.
func (a *app) namespaceFile(ctx context.Context, c *client.Client, only []string) (*envFile, error) {
	ns, err := a.namespace()
	if err != nil {
		return nil, err
	}
	names := only
	if len(names) == 0 {
		all, err := a.names(ctx, c, ns.String(), false, dsv.ListOptions{})
		if dsv.KindOf(err) == dsv.KindDenied {
			a.note("a whole namespace takes the verb list; with --only or --env-file, read is enough")
		}
		if err != nil {
			return nil, err
		}
		names = lists.Map(all, func(n dsv.Name) string { return n.Key })
	}
	var text strings.Builder
	for _, n := range names {
		if _, err := dsv.ParseKey(n); err != nil {
			return nil, err
		}
		text.WriteString(n + "=secret(" + n + ")\n")
	}
	e, err := a.parseEnv(ns.String(), []byte(text.String()))
	if err != nil {
		return nil, err
	}
	e.made, e.ns, e.only = true, ns, only
	return e, nil
}

// environment returns the program's environment: ours without DSV_*, and the variables of e.
func (a *app) environment(ctx context.Context, c *client.Client, e *envFile, allow []string) ([]string, error) {
	if e.made && len(e.file.References()) == 0 {
		return nil, &dsv.Error{Kind: dsv.KindNotFound, Code: dsv.CodeNotFound, Detail: "there is no secret in " + e.ns.String() + ": check the namespace"}
	}
	if faults := loaderFaults(e, allow); len(faults) > 0 {
		return nil, e.refuse(faults)
	}
	if _, err := a.resolve(ctx, c, e, dotenv.Plan{}, dsv.EnvRequest{Answer: dsv.AnswerValues}); err != nil {
		return nil, err
	}
	file := e.file.WithVariables(e.lookup, func(name string) (string, bool) {
		value, ok := os.LookupEnv(name)
		return value, ok && !strings.HasPrefix(name, "DSV_")
	})
	if e.only != nil {
		file = file.Only(e.only)
	}
	variables, faults := file.Variables()
	if faults = append(faults, file.Unfilled()...); len(faults) > 0 {
		return nil, e.refuse(faults)
	}
	plain, _ := dotenv.ParseDialect("json") // in which nothing is filled in either
	a.tellLines("note", file.TwoWays(plain))
	a.tellLines("WARNING", file.Glued())
	a.tellReplaced(e, variables)
	if names := spoiltByNext(e.name, variables); len(names) > 0 {
		a.note("WARNING: Next.js reads %s too, and then puts something else in the place of the $ in %s: give the file a name that it does not read, like .env.dsv", e.name, strings.Join(names, ", "))
	}
	env := slices.DeleteFunc(os.Environ(), func(s string) bool {
		name, _, _ := strings.Cut(s, "=")
		return strings.HasPrefix(name, "DSV_") || slices.ContainsFunc(variables, func(v dotenv.Variable) bool { return v.Name == name })
	})
	return append(env, lists.Map(variables, func(v dotenv.Variable) string { return v.Name + "=" + string(v.Value.Reveal()) })...), nil
}

// tellReplaced names the variables that the program would else get from elsewhere, with another value: from
// the environment, or from a file like .env.test, which frameworks let the environment override.
func (a *app) tellReplaced(e *envFile, variables []dotenv.Variable) {
	tell := func(where, todo string, get func(string) (string, bool)) {
		names := lists.Pick(variables, func(v dotenv.Variable) (string, bool) {
			old, ok := get(v.Name)
			return v.Name, ok && old != string(v.Value.Reveal())
		})
		if len(names) > 0 {
			a.note("note: the program gets %s from %s, not from %s%s", strings.Join(names, ", "), e.name, where, todo)
		}
	}
	tell("the environment", "", os.LookupEnv)
	others, _ := filepath.Glob(".env.*") // fails for a bad pattern only
	for _, name := range others {
		if f := peek(name); f != nil && readByNext.MatchString(name) && !sameFile(name, e.name) {
			plain := f.PlainValues()
			tell(name, ". To let that file decide, pass the secrets alone, with --only", func(n string) (string, bool) {
				v, ok := plain[n]
				return string(v), ok
			})
		}
	}
}

// peekText reads a .env file beside the one at work. It returns nil for a pipe, or if it cannot.
func peekText(name string) (text []byte) {
	if st, err := os.Stat(name); err == nil && st.Mode().IsRegular() && st.Size() <= maxEnvFile {
		text, _ = textfile.Read(name)
	}
	return text
}

// peek parses such a file. It returns nil if that has a fault.
func peek(name string) *dotenv.File {
	f, _ := dotenv.Parse(peekText(name))
	return f
}

// readByNext are the files that Next.js and other frameworks look for. For each name in them Next.js fills variables
// in the value that the environment has.
var (
	readByNext = regexp.MustCompile(`^\.env(\.(development|production|test))?(\.local)?$`)
	nextFills  = regexp.MustCompile(`\$\{?\w|\\\$`)
)

// spoiltByNext lists the variables that Next.js changes, if it is there beside the file.
func spoiltByNext(file string, variables []dotenv.Variable) []string {
	if _, err := os.Stat(filepath.Join(filepath.Dir(file), "node_modules/@next/env")); err != nil || !readByNext.MatchString(filepath.Base(file)) {
		return nil
	}
	return lists.Pick(variables, func(v dotenv.Variable) (string, bool) { return v.Name, nextFills.Match(v.Value.Reveal()) })
}

// loaders are the names that make a program, a shell or a language load or run code
// of another's choice. Whoever may write a secret must not get a shell by that, nor, by DSV_ADDR, a token.
const loaders = ` PATH GCONV_PATH GLIBC_TUNABLES LOCPATH OPENSSL_CONF OPENSSL_MODULES OPENSSL_ENGINES
 BASH_ENV SHELLOPTS BASHOPTS PROMPT_COMMAND PS4 ZDOTDIR FPATH
 NODE_OPTIONS NODE_PATH NODE_REPL_EXTERNAL_MODULE PYTHONPATH PYTHONHOME PYTHONSTARTUP PYTHONINSPECT PYTHONBREAKPOINT PYTHONWARNINGS
 PERL5OPT PERL5LIB PERLLIB PERL5DB RUBYOPT RUBYLIB GEM_PATH GEM_HOME BUNDLE_GEMFILE PHPRC PHP_INI_SCAN_DIR LUA_PATH LUA_CPATH
 JAVA_TOOL_OPTIONS _JAVA_OPTIONS JDK_JAVA_OPTIONS JAVA_OPTS CLASSPATH MAVEN_OPTS GRADLE_OPTS DOTNET_STARTUP_HOOKS DOTNET_ADDITIONAL_DEPS
 R_PROFILE R_PROFILE_USER R_ENVIRON ERL_FLAGS ERL_AFLAGS ERL_ZFLAGS GOFLAGS RUSTC_WRAPPER MAKEFLAGS
 GIT_SSH GIT_SSH_COMMAND GIT_EXEC_PATH GIT_EXTERNAL_DIFF GIT_PROXY_COMMAND GIT_TEMPLATE_DIR GTK_MODULES QT_PLUGIN_PATH
 PAGER MANPAGER GIT_PAGER PSQL_PAGER EDITOR VISUAL GIT_EDITOR GIT_SEQUENCE_EDITOR PSQL_EDITOR BROWSER LESS LESSOPEN LESSCLOSE
 GIT_ASKPASS SSH_ASKPASS SUDO_ASKPASS RSYNC_RSH SVN_SSH TAR_OPTIONS GNUMAKEFLAGS MAKEFILES HOME XDG_CONFIG_HOME PYTHONUSERBASE
 CC CXX SHELL BUN_OPTIONS YARN_YARN_PATH PYTEST_ADDOPTS PYTEST_PLUGINS PYTHONPLATLIBDIR GUNICORN_CMD_ARGS CATALINA_OPTS `

func loader(name string) bool {
	prefixes := []string{"DSV_", "LD_", "DYLD_", "BASH_FUNC_", "LUA_INIT", "CORECLR_", "COR_", "GIT_CONFIG", "NPM_CONFIG_"}
	return slices.Contains(strings.Fields(loaders), name) ||
		slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(strings.ToUpper(name), p) })
}

// loaderFaults lists the names of e that are passed only where allow names them.
func loaderFaults(e *envFile, allow []string) []dsv.Fault {
	return lists.Pick(e.file.Assignments(), func(x dotenv.Assignment) (dsv.Fault, bool) {
		refused := !x.Alone && loader(x.Name) && !slices.Contains(allow, x.Name) && (e.only == nil || slices.Contains(e.only, x.Name))
		return dsv.Fault{Line: x.Line, Name: x.Name, Code: dsv.CodeInvalid, Detail: "can make programs run other code, or give away their token: if it is meant, give --allow " + x.Name}, refused
	})
}
