package accesscmd

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

func accessExport(a *cmdutil.App) *cobra.Command {
	var prefixFlag string
	cmd := a.Remote(&cobra.Command{
		Use: "export", Short: "Print roles, issuers and bindings as a file for access apply", Args: cmdutil.Args(0, 0),
		Long: `Print the roles, issuers and bindings in YAML, as access apply reads them. The
file has no tokens and nothing secret. It comes from a single node, so review it
before you apply it. It needs a token with the observe right.`,
		Example: "  dsvctl access export > access.yaml",
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		prefix, err := auth.ParsePrefix(prefixFlag)
		if err != nil {
			return cmdutil.Usage("--prefix is not a namespace: give the team's namespace, or leave the flag out to export everything")
		}
		current, err := lookup.PolicyItems(cmd.Context(), c)
		if err != nil {
			return err
		}
		text, leftOut, err := policyfile.Export(current, prefix)
		if err != nil {
			return err
		}
		for _, what := range leftOut {
			a.Note("left out: %s", what)
		}
		if a.Flags.Output == "json" {
			if text, err = output.JSONOfYAML(text); err != nil {
				return err
			}
		}
		return a.Write(text)
	})
	cmd.Flags().StringVar(&prefixFlag, "prefix", "", "only the roles and bindings that are named PREFIX:NAME")
	return cmd
}
