package envcmd

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/envplan"
	"github.com/dsvault/dsv/internal/ctl/fallback"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

type envRenderOptions struct {
	storeOptions
	out     secretio.OutFlags
	dialect string
	offline secretio.FallbackFlags
}

func envRender(a *cmdutil.App) *cobra.Command {
	var o envRenderOptions
	cmd := a.Remote(&cobra.Command{
		Use: "render [FILE|-]", Short: "Fill in the secrets of a .env file", Args: cmdutil.Args(0, 1),
		Long: `Replace each secret() of a .env file by its value, and write the result to
standard output or to --out FILE. Nothing is written if the file has an error,
or if the format cannot represent a value. A file that still has enc() needs
--in-place or --template-out.` + projectHelp + storingLayersHelp + `

Formats:
  smart                  most programs (the default)
  node, dotenv, dotenvx  node --env-file, and the npm packages
  next, python           Next.js, python-dotenv
  docker, compose        docker --env-file, Docker Compose
  systemd                EnvironmentFile=
  sh, fish, powershell   shells; load sh with: set -a; . FILE
  json, yaml             one object
  k8s, k8s:NAME          a Kubernetes Secret
  github                 $GITHUB_ENV; the values are masked in the job's log

Except in json and yaml, a variable that can make a program run other code, like
LD_PRELOAD, takes its value from a secret only if --allow names it.

Do not load sh output in a multibyte locale other than UTF-8, such as
zh_CN.GB18030. There the shell can misread a closing quote, and run a part of a
value as a command.

If a line has other text beside a secret(), the secret's value may contain only
letters, digits and . _ -, and may not begin with . or -. In a URL, write
urlencode(NAME): it allows any value, and percent-encodes it.

Filters: secret(NAME | urlencode), | b64, | json (a quoted string), and |
default "text" for a secret that does not exist.

For programs that do not expand variables, dsvctl expands "${APP_NAME}" itself.
It checks the output by parsing it as the program would. For PowerShell and
GitHub, that check is based only on their documentation.`,
		Example: "  dsvctl env render -n team-a/app .env.dsv --out .env",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		name, err := a.Settings.TemplateOf(list)
		if err != nil {
			return err
		}
		return o.run(cmd, a, c, name)
	})
	o.register(a, cmd)
	cmd.Flags().StringVar(&o.out.Name, "out", "", "write to this file and not to standard output")
	cmd.Flags().StringVar(&o.out.Mode, "mode", "", "permissions of the --out file, like 640 (0600 for a new one)")
	cmd.Flag("allow").Usage = secretio.AllowUsage + ", or are ciphertext or point into another vault"
	o.ConsistencyFlag(cmd)
	o.TakesLayers(a, cmd)
	o.offline.Register(a, cmd)
	o.AtFlag(cmd, "use the values as they were at this time")
	cmd.Flags().StringVar(&o.dialect, "format", "smart", strings.Join(dotenv.Dialects(), ", "))
	lookup.CompleteWords(cmd, "format", dotenv.Dialects()...)
	return cmd
}

func (o *envRenderOptions) run(cmd *cobra.Command, a *cmdutil.App, c *client.Client, name string) error {
	to, err := dotenv.ParseDialect(o.dialect)
	if err != nil {
		return dsv.Invalid("--format", dsv.AsError(err).Detail)
	}
	if a.Flags.Output != "" {
		return cmdutil.Usage("-o has no meaning here: --format json writes JSON, --out FILE writes a file")
	}
	if err := o.out.Check(name, o.template.Out); err != nil {
		return err
	}
	var e *resolve.File
	values, err := o.read(cmd.Context(), a)
	if err == nil {
		e, err = o.ReadEnv(cmd.Context(), a, name)
	}
	if err != nil && isOtherText(name) {
		a.Note("note: env render reads .env files only. dsvctl render fills secret() into any other text")
	}
	if err != nil {
		return err
	}
	if err := e.CheckStored(); err != nil && o.offline.Path != "" { // Nothing can be stored during an outage.
		return err
	}
	if e.Stores() && !o.template.KeepsTemplate() {
		return cmdutil.Usage(e.Name + " still has enc(), which a second run would refuse: give --in-place or --template-out FILE")
	}
	if faults := e.Parsed.LoaderFaults(to, o.Allowed); len(faults) > 0 {
		return e.Refuse(faults)
	}
	e.Update = o.update
	return o.render(cmd, a, c, e, values, to)
}

// fetch reads all values, so that e.Lookup finds them. It stores nothing.
func (o *envRenderOptions) fetch(ctx context.Context, a *cmdutil.App, c *client.Client, e *resolve.File, plan dotenv.Plan) error {
	if e.Stores() {
		if err := e.CheckEmptyLines(ctx, c, a.Note); err != nil {
			return err
		}
		got, err := e.Resolve(ctx, c, a.Note, plan, dsv.EnvRequest{Answer: dsv.AnswerValues, DryRun: true})
		if err == nil {
			err = e.CheckWrapped(ctx, c, e.Parsed.References(), got)
		}
		return err
	}
	file, err := o.offline.Open(a, &o.ReadOptions, fallback.Subject{Template: e.Original}, e.Name, o.out.Name, o.template.Out)
	if err != nil {
		return err
	}
	fetch := func(ctx context.Context) (resolve.Answer, error) {
		if err := e.CheckEmptyLines(ctx, c, a.Note); err != nil {
			return resolve.Answer{}, err
		}
		return e.FetchAnswer(ctx, c, a.Note, e.Parsed.References())
	}
	return file.Read(ctx, fetch, e.Restore)
}

// isOtherText reports a file in which most lines are no assignments.
func isOtherText(name string) bool {
	text := resolve.PeekText(name)
	if dotenv.ParseExcess(text) != "" {
		return false
	}
	_, faults := dotenv.Parse(text)
	return len(faults) > bytes.Count(text, []byte("="))
}

func (o *envRenderOptions) render(
	cmd *cobra.Command, a *cmdutil.App, c *client.Client, e *resolve.File, values map[string]dsv.Secret, to dotenv.Dialect,
) error {
	plan, err := o.planner(a).Plan(cmd.Context(), e, values)
	if err != nil {
		return err
	}
	defer plan.Wipe()
	if faults := e.Parsed.ForeignFaults(o.Guard()); len(faults) > 0 {
		return e.Refuse(faults)
	}
	if err := o.fetch(cmd.Context(), a, c, e, plan); err != nil {
		return err
	}
	rendered, faults := dotenv.RenderTemplate(plan.Template, e.Lookup, to, nil)
	if len(faults) > 0 {
		return dotenv.Refusal(e.Name, faults)
	}
	defer clear(rendered)
	if faults := renderedFaults(a, e, rendered); len(faults) > 0 {
		return dotenv.Refusal(e.Name, faults)
	}
	if err := envplan.CheckUnreadable(e, plan.Template, plan.Stores); err != nil {
		return err
	}
	if err := o.template.CheckNoLoss(o.out.Name, rendered, plan.Template); err != nil {
		return err
	}
	if err := o.approve(cmd.Context(), a, c, e, plan); err != nil {
		return err
	}
	template, err := o.template.Prepare(cmd.Context(), e, plan.Template)
	if err != nil {
		return err
	}
	defer template.Discard()
	file, err := o.out.Prepare(cmd.Context(), len(rendered))
	if err != nil {
		return err
	}
	defer file.Discard()
	if len(e.Parsed.References()) > 0 {
		if err := secretio.KeepPrivate(a, file); err != nil {
			return err
		}
	}
	if e.Stores() { // only now that all else is known to work
		if _, err := e.Store(cmd.Context(), c, a.Note, plan); err != nil {
			return err
		}
	}
	if template != nil {
		envplan.WarnOfReadable(a.Note, template.Name(), plan.Template, plan.Stores)
		if err := commitTemplate(a, template, plan.Template); err != nil {
			return err
		}
	}
	secretio.NoteOrigins(a, &o.ReadOptions, secretio.OriginsOf(e))
	noteRenderedLines(a, e, rendered, to)
	if dialect, _ := dotenv.ParseDialect("github"); to == dialect && a.Getenv("GITHUB_ACTIONS") == "true" {
		maskResolved(a, e)
	}
	if file != nil {
		return file.Commit(rendered)
	}
	return a.Write(rendered)
}

// renderedFaults lists the lines from which a program would get another value than their author has meant.
func renderedFaults(a *cmdutil.App, e *resolve.File, rendered []byte) (faults []dsv.Fault) {
	full := e.Parsed.WithVariables(e.Lookup, func(name string) (string, bool) {
		if a.Getenv(name) != "" && !bytes.Contains(rendered, []byte("${"+name)) && !bytes.Contains(rendered, []byte("$"+name)) {
			faults = append(faults, dsv.Fault{Name: name, Code: dsv.CodeInvalid, Detail: "is set in the environment, which render ignores, " +
				"so the file would have its default: set it in a line of " + e.Name + ", or unset it"})
		}
		return "", false
	})
	return slices.Concat(slices.Compact(faults), full.GluedReferences(), e.Parsed.ForwardReferenceFaults())
}

// noteRenderedLines names the lines of a rendered file that leave something to the program.
func noteRenderedLines(a *cmdutil.App, e *resolve.File, rendered []byte, to dotenv.Dialect) {
	full := e.Parsed.WithVariables(e.Lookup, func(name string) (string, bool) {
		if a.Getenv(name) == "" && bytes.Contains(rendered, []byte("${"+name+"}")) {
			a.Note("note: no line sets %s, so the program has to find it in its environment", name)
		}
		return "", false
	})
	if to == (dotenv.Dialect{}) {
		secretio.NoteAmbiguousLines(a, rendered)
	} else {
		a.NoteLines("note", full.Ambiguous(to))
	}
}

// maskResolved tells the runner of GitHub Actions to hide the values in its log, which else shows
// the environment of every later step. It reads commands from standard error too.
func maskResolved(a *cmdutil.App, e *resolve.File) {
	var values []dsv.Secret
	for _, v := range e.Known() {
		values = append(values, v)
	}
	for _, r := range e.Parsed.References() { // after their filters
		if v, _ := e.Lookup(r); !slices.ContainsFunc(values, v.Equal) {
			values = append(values, v)
		}
	}
	secretio.MaskInGitHub(a.Stderr, values)
}
