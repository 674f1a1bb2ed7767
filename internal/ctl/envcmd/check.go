package envcmd

import (
	"cmp"
	"context"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/run"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

type checkOptions struct {
	secretio.EnvOptions
	strict bool
	allow  []string
}

// existence asks whether secrets exist, and reads no value.
var existence = dsv.EnvRequest{Answer: dsv.AnswerNothing, DryRun: true}

func envCheck(a *cmdutil.App) *cobra.Command {
	var o checkOptions
	cmd := a.Remote(&cobra.Command{
		Use: "check [FILE|-]", Short: "Tell whether dsvctl run would accept a .env file", Args: cmdutil.Args(0, 1),
		Long: `Look up every reference without reading a value, and fail on what dsvctl run
would refuse with any value: a secret that is missing, NODE_OPTIONS and the like
without --allow, an unset ${VARIABLE}, or an enc().

--strict also reads the values, to check their fields, their sizes, and whether
they are safe inside a longer value. It warns of empty values.` + projectHelp + layersHelp + `

Exit codes: 0 no fault was found; 1 the file has an error; 3 a secret or layer is
missing; 4 access is denied; 5 a secret exists already.`,
		Example: "  dsvctl env check -e prod --strict\n  dsvctl env check -n team-a/app .env.dsv",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		e, err := o.open(cmd.Context(), a, c, list)
		if err != nil {
			return err
		}
		got, err := e.Resolve(cmd.Context(), c, a.Note, dotenv.Plan{}, existence)
		if err != nil && got.References == nil {
			return err
		}
		printErr := printReferences(a, e, got.References)
		if err == nil {
			err = secretio.WithOutcome(o.dryRun(cmd.Context(), a, c, e, len(list) == 0), "dsvctl run would refuse it")
		}
		return cmp.Or(printErr, secretio.WithOutcome(err, "the template cannot be filled in"))
	})
	cmd.Flags().BoolVar(&o.strict, "strict", false, "read the values too, and fail on anything that dsvctl run would refuse")
	cmd.Flags().StringSliceVar(&o.allow, "allow", nil, "the names that you will pass to dsvctl run --allow")
	o.TakesLayers(a, cmd)
	o.AllowEmptyFlag(cmd)
	return cmd
}

// dryRun tries e as it is deployed. If e is the project's file, it then tries it with the developer's personal file.
func (o *checkOptions) dryRun(ctx context.Context, a *cmdutil.App, c *client.Client, e *resolve.File, isOfProject bool) error {
	own := a.Credentials(c)
	own.Withhold(o.allow)
	try := func(note output.NoteFunc) error {
		if err := run.CheckFiles(e, o.allow); err != nil || !o.strict {
			return err
		}
		return run.DryRun(ctx, c, note, e, o.allow, own)
	}
	if err := e.CheckEmptyLines(ctx, c, a.Note); err != nil {
		return err
	}
	if err := try(a.Note); err != nil || !isOfProject {
		return err
	}
	name, err := a.Settings.PersonalFile()
	if err != nil || name == "" {
		return err
	}
	personal, err := o.ReadOverlay(ctx, a, name)
	if err != nil {
		return err
	}
	if err := e.Combine([]*resolve.File{personal}, nil); err != nil {
		return err
	}
	silent := func(string, ...any) {} // The first try has given the notes.
	if _, err := e.Fetch(ctx, c, silent, e.References(), dotenv.Plan{}, existence); err != nil {
		return err
	}
	return try(silent)
}

// open returns the file to check. In a named environment without a template, that has all secrets, as for dsvctl run.
func (o *checkOptions) open(ctx context.Context, a *cmdutil.App, c *client.Client, list []string) (*resolve.File, error) {
	template, err := a.Settings.ProjectTemplate()
	if len(list) == 0 && a.Settings.Environment != "" && template == "" && err == nil {
		e, err := o.NamespaceFile(ctx, a, c)
		if err == nil && len(e.References()) == 0 {
			err = o.NothingIn(a.Settings.Namespace)
		}
		return e, err
	}
	name, err := a.Settings.TemplateOf(list)
	if err != nil {
		return nil, err
	}
	return o.ReadEnv(ctx, a, name)
}

// printReferences shows the answer for each reference of e, and with several layers the one that has its secret.
func printReferences(a *cmdutil.App, e *resolve.File, answers []dsv.Reference) error {
	type row struct {
		dsv.Reference
		Layer string `json:"layer,omitempty"`
	}
	refs := e.References()
	rows := []row{}
	for i, answer := range answers {
		r := row{Reference: answer}
		isMissing := dsv.Code(answer.State) == dsv.CodeNotFound || answer.State == dsv.RefDefault
		if len(e.Layers()) > 1 && refs[i].NS.IsZero() && !isMissing {
			r.Layer = e.LayerOf(refs[i].Key).String()
		}
		rows = append(rows, r)
	}
	secretio.NotePersonal(a, lists.Map(e.Parsed.Assignments(), func(x dotenv.Assignment) string { return x.Name })...)
	return a.Print(map[string]any{"references": rows}, func(out io.Writer) {
		line := func(layer string, cells ...string) {
			if len(e.Layers()) > 1 {
				cells = append(cells, layer)
			}
			output.Row(out, cells...)
		}
		line("LAYER", "LINE", "REFERENCE", "STATE", "VERSION")
		for i, r := range rows {
			version := cmp.Or(strings.TrimLeft(strconv.FormatUint(r.Version, 10), "0"), "-")
			line(cmp.Or(r.Layer, "-"), strconv.Itoa(r.Line), refs[i].String(), r.State, version)
		}
	})
}
