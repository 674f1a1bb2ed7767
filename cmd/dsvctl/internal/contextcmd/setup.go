package contextcmd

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

	"github.com/dsvault/dsv/cmd/dsvctl/internal/cmdutil"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/prompt"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/project"
	"github.com/dsvault/dsv/internal/cli/terminal"
	"github.com/dsvault/dsv/internal/contexts"
)

// usualEnvFile is the template that a new project gets if it exists.
const usualEnvFile = ".env.dsv"

// setupRun is one run of dsvctl setup.
type setupRun struct {
	app         *cmdutil.App
	envFile     string
	yes, forget bool
}

// NewSetup returns the command dsvctl setup.
func NewSetup(a *cmdutil.App) *cobra.Command {
	s := &setupRun{app: a}
	cmd := &cobra.Command{
		Use: "setup", Short: "Write or accept a project's context, namespaces and .env file", Args: cmdutil.Args(0, 0),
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
	if len(s.app.Flags.Addr) > 0 || s.app.Flags.CA != "" || s.app.Flags.TokenFile != "" {
		return cmdutil.Usage("a project file holds no address, CA or token: save these with dsvctl context add, and give --context")
	}
	dir, err := project.WorkingDir()
	if err != nil {
		return err
	}
	nearest := cmp.Or(project.FindFiles(dir)...)
	hasSettings := cmp.Or(s.app.Flags.ContextFlag(), s.app.Flags.Namespace, s.envFile) != ""
	trust := project.TrustOf(s.app.Getenv)
	var f project.File
	switch {
	case s.forget && (hasSettings || s.yes):
		return cmdutil.Usage("--forget takes no other flags")
	case nearest == "" && !hasSettings && (s.forget || s.yes):
		return cmdutil.Usage("there is no " + project.FileName + " in this directory or above it")
	case s.forget:
		if err = trust.Forget(ctx, nearest); err == nil {
			s.app.Note("%s has no effect now", nearest)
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
	return s.app.Print(f, func(w io.Writer) { s.rows(w, f) })
}

// write saves the flags in the project file of dir. Its other settings stay, so they must be accepted.
func (s *setupRun) write(ctx context.Context, trust project.Trust, dir string) (project.File, error) {
	f, err := project.Read(filepath.Join(dir, project.FileName))
	isUnaccepted := err == nil && !trust.Accepts(f)
	if errors.Is(err, fs.ErrNotExist) {
		f.Settings, err = s.inUse()
	}
	if err != nil {
		return f, err
	}
	f.Context = cmp.Or(s.app.Flags.ContextFlag(), f.Context)
	if s.app.Flags.Namespace != "" {
		f.Namespaces = s.app.Settings.Namespaces()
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
	if other := trust.OtherProject(dir, template); other != "" {
		return f, cmdutil.Usage(f.EnvFile + " belongs to the project " + other + ", so it cannot be the template of " + f.Path)
	}
	if s.app.Flags.ContextFlag() != "" {
		if _, err := contexts.For(s.app.Getenv).Choose(contexts.Request{Flag: f.Context}); err != nil {
			return f, err
		}
	}
	if isUnaccepted {
		if err := s.confirm(ctx, f); err != nil {
			return f, err
		}
	}
	return f, f.Write(ctx)
}

// inUse returns the settings with which a new project file begins.
func (s *setupRun) inUse() (project.Settings, error) {
	settings := project.Settings{Context: s.app.Settings.Context.Name, Namespaces: s.app.Settings.Namespaces()}
	if err := s.app.Settings.CheckContext(); err != nil {
		return settings, err
	}
	if s.app.Settings.Namespace == "" {
		return settings, cmdutil.Usage("no namespace: give -n, like -n shop/dev")
	}
	if _, err := os.Stat(usualEnvFile); err == nil {
		settings.EnvFile = usualEnvFile
	}
	return settings, s.app.Settings.CheckNamespace(s.app.Settings.Namespace)
}

// confirm shows the settings of a file that somebody else may have written, and asks the user to accept them.
func (s *setupRun) confirm(ctx context.Context, f project.File) error {
	if s.yes {
		return nil
	}
	s.app.Waiting.Stop()
	s.app.Note("%s", output.Table(0, func(w io.Writer) { s.rows(w, f) }))
	if !terminal.Is(s.app.Stdin) {
		return cmdutil.Usage("to accept these settings, give --yes")
	}
	return prompt.Accept(ctx, s.app, "Programs that you start here with dsvctl run will get secrets of this cluster.")
}

func (s *setupRun) rows(w io.Writer, f project.File) {
	cluster := "the one in use"
	if f.Context != "" {
		cluster = f.Context + ", which you do not have yet: see dsvctl context add"
	}
	if known, err := contexts.For(s.app.Getenv).Load(); err == nil && known.Contexts[f.Context].Addr != nil {
		cluster = f.Context + " (" + cmdutil.ShortAddrs(known.Contexts[f.Context].Addr) + ")"
	}
	output.Row(w, "project", f.Path)
	output.Row(w, "context", cluster)
	output.Row(w, "namespaces", cmp.Or(strings.Join(f.Namespaces, ", "), "the one in use"))
	output.Row(w, "env file", cmp.Or(f.EnvFile, "none: a program gets all secrets of the namespaces"))
}
