package envcmd

import (
	"cmp"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/cmdutil"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/secretio"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/run"
	"github.com/dsvault/dsv/internal/dotenv"
)

type checkOptions struct {
	secretio.EnvOptions
	strict bool
	allow  []string
}

func envCheck(a *cmdutil.App) *cobra.Command {
	var o checkOptions
	cmd := a.Remote(&cobra.Command{
		Use: "check [FILE|-]", Short: "Tell whether every reference of a .env file would resolve", Args: cmdutil.Args(0, 1),
		Long: `Look up every reference without reading a value: each secret() must exist, and
each enc() must be new. Warn of what dsvctl run would refuse: NODE_OPTIONS and
the like without --allow, an unset ${VARIABLE}, or an enc().

--strict turns these warnings into errors. It also reads the values, to check
their fields, their sizes, and whether they fit beside the text around them.` + projectHelp + layersHelp + `

Exit codes: 0 all resolve; 1 the file has an error; 3 a secret is missing; 4
access is denied; 5 a secret exists already.`,
		Example: "  dsvctl env check\n  dsvctl env check -n team-a/app .env.dsv --strict",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		name, err := a.Settings.TemplateOf(list)
		if err != nil {
			return err
		}
		e, err := o.ReadEnv(cmd.Context(), a, name)
		if err != nil {
			return err
		}
		got, err := e.Resolve(cmd.Context(), c, a.Note, dotenv.Plan{}, dsv.EnvRequest{Answer: dsv.AnswerNothing, DryRun: true})
		if err != nil && got.References == nil {
			return err
		}
		if o.strict && err == nil {
			err = secretio.WithOutcome(run.DryRun(cmd.Context(), c, e, o.allow), "dsvctl run would refuse it")
		} else {
			a.NoteLines("WARNING: dsvctl run would refuse", run.Faults(e, o.allow))
			warnOfUncheckedLines(a, e.Parsed)
		}
		a.NoteLines("WARNING", e.Parsed.GluedReferences())
		printErr := a.Print(map[string]any{"references": append([]dsv.Reference{}, got.References...)}, func(out io.Writer) {
			output.Row(out, "LINE", "REFERENCE", "STATE", "VERSION")
			for _, r := range got.References {
				output.Row(out, strconv.Itoa(r.Line), r.Reference, r.State, cmp.Or(strings.TrimLeft(strconv.FormatUint(r.Version, 10), "0"), "-"))
			}
		})
		return cmp.Or(printErr, secretio.WithOutcome(err, "the template cannot be filled in"))
	})
	cmd.Flags().BoolVar(&o.strict, "strict", false, "read the values too, and fail for all that dsvctl run would refuse")
	cmd.Flags().StringSliceVar(&o.allow, "allow", nil, "names that dsvctl run will get with its --allow")
	o.TakesLayers(a, cmd)
	o.AllowEmptyFlag(cmd)
	return cmd
}

// warnOfUncheckedLines names the lines that work only with some values of their secrets.
func warnOfUncheckedLines(a *cmdutil.App, f *dotenv.File) {
	if slices.ContainsFunc(f.References(), func(r dotenv.Ref) bool { return r.Field != "" }) {
		a.Note("note: fields are not checked, since no value is read: --strict checks them")
	}
	full := f.WithVariables(func(dotenv.Ref) (dsv.Secret, bool) { return dsv.SecretOf([]byte("a+b/c=")), true }, func(string) (string, bool) { return "x", true })
	_, faults := full.Variables()
	for _, fault := range faults {
		a.Note("WARNING: not checked, since no value is read: line %d: %s needs secret values of only letters, digits and . _ -. "+
			"For a password in a URL write urlencode(NAME)", fault.Line, fault.Name)
	}
}
