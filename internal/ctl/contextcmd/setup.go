package contextcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/project"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// usualEnvFile is the template that a new project gets if it exists.
const usualEnvFile = ".env.dsv"

// setupRun is one run of dsvctl setup.
type setupRun struct {
	app                   *cmdutil.App
	envFile, personalFile string
	yes, forget           bool
}

// NewSetup returns the command dsvctl setup.
func NewSetup(a *cmdutil.App) *cobra.Command {
	s := &setupRun{app: a}
	cmd := &cobra.Command{
		Use: "setup", Short: "Write or accept a project's environments and .env file", Args: cmdutil.Args(0, 0),
		Long: `Save settings in the project file .dsv.yaml, which you can commit. Commands in
this directory and below it then need no flag but -e.

-e NAME -n NS gives a short name to an environment, whose layers the cluster
knows: see dsvctl ns inherit. The first one is the default. --context,
--env-file and --personal-file apply to the environment of -e, or to all
environments without -e. A new project file records the context in use, and the
template .env.dsv if that exists.

-n A,B keeps the layers in the project file, where only dsvctl sees them. A new
environment like -e prod -n shop/base,shop/prod is recorded in the cluster too.

Without these flags, show the nearest project file and ask whether you accept
it. Until you do, a file from somebody else has no effect, and commands below it
need -n or NS:KEY. After a change of its settings, you must accept it again.`,
		Example: `  dsvctl setup -e dev -n shop/dev --personal-file .env.personal
  dsvctl setup -e prod -n shop/prod --context prod
  dsvctl run -e prod -- npm start`,
		RunE: func(cmd *cobra.Command, _ []string) error { return s.run(cmd) },
	}
	cmd.Flags().StringVar(&s.envFile, "env-file", "", "the template that dsvctl run and dsvctl env use by default")
	cmd.Flags().StringVar(&s.personalFile, "personal-file", "", "a .env file outside of git, in which a developer overrides variables for dsvctl run")
	cmd.Flags().BoolVar(&s.yes, "yes", false, "accept the project file without asking")
	cmd.Flags().BoolVar(&s.forget, "forget", false, "make commands ignore the project file")
	return cmd
}

func (s *setupRun) run(cmd *cobra.Command) error {
	ctx := cmd.Context()
	if len(s.app.Flags.Addr) > 0 || s.app.Flags.CA != "" || s.app.Flags.TokenFile != "" {
		return cmdutil.Usage("a project file cannot hold an address, CA or token: save these with dsvctl context add, and give --context")
	}
	dir, err := project.WorkingDir()
	if err != nil {
		return err
	}
	nearest := cmp.Or(project.FindFiles(dir)...)
	hasSettings := cmp.Or(s.app.Flags.ContextFlag(), s.app.Flags.EnvironmentFlag(), s.app.Flags.Namespace, s.envFile, s.personalFile) != ""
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
	if err := recordNewEnvironment(cmd, s.app); err != nil {
		return err
	}
	if names := f.PersonalFiles(); len(names) > 0 && (s.personalFile != "" || !hasSettings) {
		s.app.Note("note: keep %s out of git, with a line in .gitignore", strings.Join(names, ", "))
	}
	if nearest != "" && nearest != f.Path {
		s.app.Note("note: this directory is now a project of its own. To change %s instead, delete %s and run this command there", nearest, f.Path)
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
	s.personalFile = relativeTo(dir, s.personalFile)
	s.envFile = relativeTo(dir, s.envFile)
	if name := s.app.Flags.EnvironmentFlag(); name != "" {
		err = s.setEnvironment(&f.Settings, name)
	} else {
		err = s.setShared(&f.Settings)
	}
	if err != nil {
		return f, err
	}
	if err := f.Check(); err != nil {
		return f, err
	}
	changed, _ := f.Environments.Get(s.app.Flags.EnvironmentFlag())
	template, err := f.EnvPath(changed)
	if err != nil {
		return f, err
	}
	if other := trust.OtherProject(dir, template); other != "" {
		return f, cmdutil.Usage(f.TemplateOf(changed) + " belongs to the project " + other + ", so it cannot be the template of " + f.Path)
	}
	if s.app.Flags.ContextFlag() != "" {
		if _, err := contexts.For(s.app.Getenv).Choose(contexts.Request{Flag: s.app.Flags.ContextFlag()}); err != nil {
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

// relativeTo returns the path of a flag as a project file in dir has it.
func relativeTo(dir, path string) string {
	if inside, err := filepath.Rel(dir, path); err == nil { // The flag has an absolute path.
		path = inside
	}
	return filepath.ToSlash(path)
}

// setShared saves the flags for the whole project.
func (s *setupRun) setShared(settings *project.Settings) error {
	settings.Context = cmp.Or(s.app.Flags.ContextFlag(), settings.Context)
	settings.EnvFile = cmp.Or(s.envFile, settings.EnvFile)
	settings.PersonalFile = cmp.Or(s.personalFile, settings.PersonalFile)
	switch {
	case s.app.Flags.Namespace == "":
	case len(settings.Namespaces) == 0 && len(settings.Environments) > 0:
		return cmdutil.Usage("say with -e which environment gets these namespaces: a new one, or one of " + strings.Join(settings.Environments.Names(), ", "))
	default:
		settings.Namespaces = s.app.Settings.Namespaces()
	}
	return nil
}

// setEnvironment saves the flags for one environment. The namespaces that a file has without a name stay its default,
// until a new environment takes them over.
func (s *setupRun) setEnvironment(settings *project.Settings, name string) error {
	e, exists := settings.Environments.Get(name)
	e.Name = name
	e.Context = cmp.Or(s.app.Flags.ContextFlag(), e.Context)
	e.EnvFile = cmp.Or(s.envFile, e.EnvFile)
	e.PersonalFile = cmp.Or(s.personalFile, e.PersonalFile)
	if s.app.Flags.Namespace != "" {
		e.Namespaces = s.app.Settings.Namespaces()
	}
	switch {
	case len(e.Namespaces) == 0:
		return cmdutil.Usage("a new environment needs its namespaces: give -n, like -n shop/" + name)
	case !exists && slices.Equal(e.Namespaces, settings.Namespaces):
		settings.Namespaces = nil
		settings.Environments = slices.Insert(settings.Environments, 0, e)
	default:
		settings.Environments = settings.Environments.With(e)
	}
	return nil
}

// inUse returns the settings with which a new project file begins.
func (s *setupRun) inUse() (settings project.Settings, _ error) {
	if _, err := os.Stat(usualEnvFile); err == nil {
		settings.EnvFile = usualEnvFile
	}
	if s.app.Flags.EnvironmentFlag() != "" { // The environment is new, and --context is its own.
		request := contexts.Request{Project: s.app.Settings.Project.Context}
		usual, err := contexts.For(s.app.Getenv).Choose(request)
		settings.Context = usual.Name
		return settings, err
	}
	settings.Context = s.app.Settings.Context.Name
	settings.Namespaces = s.app.Settings.Namespaces()
	if err := s.app.Settings.CheckContext(); err != nil {
		return settings, err
	}
	if s.app.Settings.Namespace == "" {
		return settings, cmdutil.Usage("no namespace: name an environment, like -e dev -n shop/dev")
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
	return cmdutil.AskToAccept(ctx, s.app, "Programs that you start here with dsvctl run will get these secrets.")
}

// rows shows every setting, since accepting a file covers all of them.
func (s *setupRun) rows(w io.Writer, f project.File) {
	output.Row(w, "project", f.Path)
	output.Row(w, "context", s.describeContext(f.Context))
	if len(f.Namespaces) > 0 || len(f.Environments) == 0 {
		output.Row(w, "namespaces", cmp.Or(strings.Join(f.Namespaces, ", "), "the one in use"))
	}
	for i, e := range f.Environments {
		text := e.Name + ": " + strings.Join(e.Namespaces, ", ")
		if i == 0 && len(f.Namespaces) == 0 {
			text += " (default)"
		}
		output.Row(w, "environment", text)
		if e.Context != "" {
			output.Row(w, "", "  context "+s.describeContext(e.Context))
		}
		if e.EnvFile != "" {
			output.Row(w, "", "  env file "+e.EnvFile)
		}
		if e.PersonalFile != "" {
			output.Row(w, "", "  personal file "+e.PersonalFile)
		}
	}
	output.Row(w, "env file", cmp.Or(f.EnvFile, "none: a program gets all secrets of the namespaces"))
	if f.PersonalFile != "" {
		output.Row(w, "personal file", f.PersonalFile)
	}
}

func (s *setupRun) describeContext(name string) string {
	if name == "" {
		return "the one in use"
	}
	if known, err := contexts.For(s.app.Getenv).Load(); err == nil && known.Contexts[name].Addr != nil {
		return name + " (" + cmdutil.ShortAddrs(known.Contexts[name].Addr) + ")"
	}
	return name + ", which you do not have yet: see dsvctl context add, or set DSV_CONTEXT to your name for it"
}
