package contextcmd

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// NewWhoami returns the command dsvctl whoami.
func NewWhoami(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "whoami", Short: "Show the caller, its rights, its expiry and the cluster", Args: cmdutil.Args(0, 0),
		Example: "  dsvctl whoami",
	}
	return a.Remote(cmd, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		id, err := c.WhoAmI(cmd.Context())
		if err != nil {
			return err
		}
		answer := struct {
			dsv.Identity
			Context     string   `json:"context,omitempty"`
			Addr        []string `json:"addr"`
			Project     string   `json:"project,omitempty"`
			Environment string   `json:"environment,omitempty"`
		}{id, a.Settings.Context.Name, a.Settings.Addr, a.Settings.Project.Path, a.Settings.Environment}
		return a.Print(answer, func(w io.Writer) {
			lookup.IdentityRows(w, id)
			output.Row(w, "cluster", cmdutil.ShortAddrs(answer.Addr))
			if c.EndToEnd() {
				output.Row(w, "mode", "end-to-end")
			}
			if len(id.Protected) > 0 {
				output.Row(w, "protected", id.Protected.String())
			}
			if answer.Context != "" {
				output.Row(w, "context", answer.Context)
			}
			if answer.Project != "" {
				output.Row(w, "project", answer.Project)
			}
			if answer.Environment != "" {
				output.Row(w, "environment", answer.Environment+" ("+strings.Join(a.Settings.Layers, ", ")+")")
			}
		})
	})
}
