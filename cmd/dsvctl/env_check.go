package main

import (
	"cmp"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/dotenv"
)

func envCheck(a *app) *cobra.Command {
	cmd := a.remote(&cobra.Command{
		Use: "check FILE|-", Short: "Tell whether every reference of a .env file would resolve", Args: args(1, 1),
		Long: `Look up every reference without reading a value: each secret() must exist, and
each enc() must be new. To check the values too, run dsvctl run --env-file FILE
-- true.

Exit codes: 0 all resolve; 1 the file has an error; 3 a secret is missing; 4
access is denied; 5 a secret exists already.`,
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		e, err := a.readEnv(cmd.Context(), list[0])
		if err != nil {
			return err
		}
		got, err := a.resolve(cmd.Context(), c, e, dotenv.Plan{}, dsv.EnvRequest{Answer: dsv.AnswerNothing, DryRun: true})
		if err != nil && got.References == nil {
			return err
		}
		a.tellBeside(e.file)
		a.tellLines("WARNING", e.file.Glued())
		return cmp.Or(a.print(map[string]any{"references": append([]dsv.Reference{}, got.References...)}, func(out io.Writer) {
			row(out, "LINE", "REFERENCE", "STATE", "VERSION")
			for _, r := range got.References {
				row(out, strconv.Itoa(r.Line), r.Reference, r.State, cmp.Or(strings.TrimLeft(strconv.FormatUint(r.Version, 10), "0"), "-"))
			}
		}), err)
	})
	a.allowEmptyFlag(cmd)
	return cmd
}

// tellBeside names the lines that work only with some values of their secrets.
func (a *app) tellBeside(f *dotenv.File) {
	full := f.WithVariables(func(dotenv.Ref) (dsv.Secret, bool) { return dsv.SecretOf([]byte("a+b/c=")), true }, func(string) (string, bool) { return "x", true })
	_, faults := full.Variables()
	for _, fault := range faults {
		a.note("WARNING: not checked, since no value is read: line %d: %s needs secret values of only letters, digits and . _ -. "+
			"For a password in a URL write urlencode(NAME)", fault.Line, fault.Name)
	}
}
