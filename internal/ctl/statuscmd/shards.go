package statuscmd

import (
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// NewShards returns the command dsvctl shards.
func NewShards(a *cmdutil.App) *cobra.Command {
	return a.Remote(&cobra.Command{
		Use: "shards ([NS:]KEY | NS KEY)", Short: "Show which nodes hold a shard of each version of a secret", Args: cmdutil.Args(1, 2),
		Example: "  dsvctl shards team-a/app:DB_PASSWORD",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		name := list[0]
		if len(list) > 1 {
			name = cmdutil.BareNamespace(name) + ":" + list[1]
		}
		p, err := a.Path(name)
		if err != nil {
			return err
		}
		s, err := c.Shards(cmd.Context(), p)
		if err != nil {
			return err
		}
		return a.Print(s, func(w io.Writer) {
			output.Row(w, "VERSION", "NODE", "RANK", "STATE", "SHARE SET")
			for _, v := range s.Versions {
				for _, h := range v.Holders {
					output.Row(w, strconv.FormatUint(v.Version, 10), string(h.Node), strconv.Itoa(h.Rank), h.State, v.ShareSet)
				}
			}
		})
	})
}

// NewOperation returns the command dsvctl operation.
func NewOperation(a *cmdutil.App) *cobra.Command {
	return a.Remote(&cobra.Command{
		Use: "operation ID", Short: "Show whether a write took effect, by its operation id", Args: cmdutil.Args(1, 1),
		Example: "  dsvctl operation AAEAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
	},
		func(cmd *cobra.Command, c *client.Client, list []string) error {
			id, err := dsv.ParseTxID(list[0])
			if err != nil {
				return err
			}
			o, err := c.Operation(cmd.Context(), id)
			if err != nil {
				return err
			}
			return a.Print(o, func(w io.Writer) {
				output.Row(w, o.State, string(o.Code))
				for _, r := range o.Results {
					output.Row(w, "version "+strconv.FormatUint(r.Version, 10))
				}
			})
		})
}
