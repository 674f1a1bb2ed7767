package auditcmd

import (
	"cmp"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
)

func auditVerify(a *cmdutil.App) *cobra.Command {
	var since cmdutil.TimeBound
	cmd := a.Remote(&cobra.Command{
		Use: "verify", Short: "Check that no node's records were changed or dropped", Args: cmdutil.Args(0, 0),
		Example: "  dsvctl audit verify",
		Long: `Have each node read all its records and copies, and compare their hash chains
with the signed hashes that the other nodes keep. The exit code is 6 if a chain
was changed, has lost records that it should still keep, or could not be
checked. The token needs the audit right for all namespaces.`,
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		result, err := c.AuditVerify(cmd.Context())
		if err != nil {
			return err
		}
		problems := 0
		for i := range result.Chains {
			chain := &result.Chains[i]
			chain.Problems = slices.DeleteFunc(chain.Problems, func(p dsv.AuditProblem) bool {
				return !p.Time.IsZero() && p.Time.Before(since.Time)
			})
			problems += len(chain.Problems)
		}
		if err := a.Print(result, func(w io.Writer) { chainTable(w, result.Chains) }); err != nil || problems == 0 {
			return err
		}
		a.Note("%s: see docs/operate/audit.md#verify", output.Pluralize(problems, "problem"))
		return exit.Error(exit.Degraded)
	})
	cmd.Flags().Var(&since, "since", "ignore problems of older records, such as those of a disk that was lost")
	return cmd
}

func chainTable(w io.Writer, chains []dsv.AuditChain) {
	output.Row(w, "NODE", "RECORDS", "SINCE", "WITNESSES", "RESULT")
	for _, c := range chains {
		line := func(result string) {
			output.Row(w, string(c.Node), strconv.FormatUint(c.Records, 10), output.FormatTime(c.Since), cmp.Or(nodesText(c.Witnesses), "-"), result)
		}
		if len(c.Problems) == 0 {
			line("ok")
		}
		for _, p := range c.Problems {
			line(problemText(p))
		}
	}
}

func problemText(p dsv.AuditProblem) string {
	text := p.Kind + ": " + p.Detail
	if p.Time.IsZero() {
		return text
	}
	return text + " (up to " + output.FormatTime(p.Time) + ")"
}
