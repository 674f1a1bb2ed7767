package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/project"
	"github.com/dsvault/dsv/internal/cli/terminal"
	"github.com/dsvault/dsv/internal/contexts"
)

// usualEnvFile is the template that a new project gets if it exists.
const usualEnvFile = ".env.dsv"

// setupRun is one run of dsvctl setup.
type setupRun struct {
	*app
	envFile     string
	yes, forget bool
}

func setupCommand(a *app) *cobra.Command {
	s := &setupRun{app: a}
	cmd := &cobra.Command{
		Use: "setup", Short: "Write or accept a project's context, namespaces and .env file", Args: args(0, 0),
		Long: `Save --context, --namespace and --env-file in the project file .dsv.yaml, which
you can commit. Commands in this directory and below it then need none of these
flags. A new file takes the context and namespace in use, and .env.dsv if that
exists.

Without these flags, show the nearest project file and ask whether you accept
it. Until you do, a file from somebody else has no effect, and commands below it
need -n or NS:KEY. After a change of its settings, you must accept it again.`,
		Example: `  dsvctl setup --context dev -n shop/base,shop/dev --env-file .env.dsv
  dsvctl run -- npm start`,
		RunE: func(cmd *cobra.Command, _ []string) error { return s.run(cmd.Context()) },
	}
	cmd.Flags().StringVar(&s.envFile, "env-file", "", "the template that dsvctl run and dsvctl env take")
	cmd.Flags().BoolVar(&s.yes, "yes", false, "accept the project file without a question")
	cmd.Flags().BoolVar(&s.forget, "forget", false, "make commands ignore the project file")
	return cmd
}

func (s *setupRun) run(ctx context.Context) error {
	if len(s.flags.Addr) > 0 || s.flags.CA != "" || s.flags.TokenFile != "" {
		return usage("a project file holds no address, CA or token: save these with dsvctl context add, and give --context")
	}
	dir, err := project.Here()
	if err != nil {
		return err
	}
	nearest := cmp.Or(project.Above(dir)...)
	hasSettings := cmp.Or(s.flags.contextFlag(), s.flags.Namespace, s.envFile) != ""
	trust := project.TrustOf(s.getenv)
	var f project.File
	switch {
	case s.forget && (hasSettings || s.yes):
		return usage("--forget takes no other flags")
	case nearest == "" && !hasSettings && (s.forget || s.yes):
		return usage("there is no " + project.FileName + " in this directory or above it")
	case s.forget:
		if err = trust.Forget(ctx, nearest); err == nil {
			s.note("%s has no effect now", nearest)
		}
		return err
	case hasSettings || nearest == "":
		f, err = s.write(ctx, trust, dir)
	default:
		if f, err = project.Read(nearest); err == nil && !trust.Accepts(f) {
			err = s.confirm(ctx, f)
		}
	}
	if err != nil {
		return err
	}
	if err := trust.Accept(ctx, f); err != nil {
		return err
	}
	return s.print(f, func(w io.Writer) { s.rows(w, f) })
}

// write saves the flags in the project file of dir. Its other settings stay, so they must be accepted.
func (s *setupRun) write(ctx context.Context, trust project.Trust, dir string) (project.File, error) {
	f, err := project.Read(filepath.Join(dir, project.FileName))
	isForeign := err == nil && !trust.Accepts(f)
	if errors.Is(err, fs.ErrNotExist) {
		f.Settings, err = s.inUse()
	}
	if err != nil {
		return f, err
	}
	f.Context = cmp.Or(s.flags.contextFlag(), f.Context)
	if s.flags.Namespace != "" {
		f.Namespaces = s.set.namespaces()
	}
	if inside, err := filepath.Rel(dir, s.envFile); err == nil { // The flag has an absolute path.
		s.envFile = inside
	}
	f.EnvFile = cmp.Or(filepath.ToSlash(s.envFile), f.EnvFile)
	if err := f.Check(); err != nil {
		return f, err
	}
	template, err := f.EnvPath()
	if err != nil {
		return f, err
	}
	if other := trust.OtherOwner(dir, template); other != "" {
		return f, usage(f.EnvFile + " belongs to the project " + other + ", so it cannot be the template of " + f.Path)
	}
	if s.flags.contextFlag() != "" {
		if _, err := contexts.For(s.getenv).Choose(contexts.Request{Flag: f.Context}); err != nil {
			return f, err
		}
	}
	if isForeign {
		if err := s.confirm(ctx, f); err != nil {
			return f, err
		}
	}
	return f, f.Write(ctx)
}

// inUse returns the settings with which a new project file begins.
func (s *setupRun) inUse() (project.Settings, error) {
	settings := project.Settings{Context: s.set.context.Name, Namespaces: s.set.namespaces()}
	if err := s.set.announce(); err != nil {
		return settings, err
	}
	if s.set.Namespace == "" {
		return settings, usage("no namespace: give -n, like -n shop/dev")
	}
	if _, err := os.Stat(usualEnvFile); err == nil {
		settings.EnvFile = usualEnvFile
	}
	return settings, s.set.checkNamespace(s.set.Namespace)
}

// confirm shows the settings of a file that somebody else may have written, and asks for them.
func (s *setupRun) confirm(ctx context.Context, f project.File) error {
	if s.yes {
		return nil
	}
	s.waiting.End()
	s.note("%s", output.Table(0, func(w io.Writer) { s.rows(w, f) }))
	if !terminal.Is(s.stdin) {
		return usage("to accept these settings, give --yes")
	}
	return s.accept(ctx, "Programs that you start here with dsvctl run will get secrets of this cluster.")
}

// accept asks whether the user trusts settings that somebody else has written.
func (a *app) accept(ctx context.Context, effect string) error {
	answer, err := a.line(ctx, effect+" Accept? [y/N] ")
	if !strings.EqualFold(answer, "y") && !strings.EqualFold(answer, "yes") {
		return cmp.Or(err, usage("not accepted"))
	}
	return err
}

func (s *setupRun) rows(w io.Writer, f project.File) {
	cluster := "the one in use"
	if f.Context != "" {
		cluster = f.Context + ", which you do not have yet: see dsvctl context add"
	}
	if known, err := contexts.For(s.getenv).Load(); err == nil && known.Contexts[f.Context].Addr != nil {
		cluster = f.Context + " (" + shortAddrs(known.Contexts[f.Context].Addr) + ")"
	}
	output.Row(w, "project", f.Path)
	output.Row(w, "context", cluster)
	output.Row(w, "namespaces", cmp.Or(strings.Join(f.Namespaces, ", "), "the one in use"))
	output.Row(w, "env file", cmp.Or(f.EnvFile, "none: a program gets all secrets of the namespaces"))
}
