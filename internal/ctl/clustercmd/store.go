package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// NewStore returns the command dsvctl store.
func NewStore(a *cmdutil.App) *cobra.Command {
	return cmdutil.Group("store", "Check the stores of nodes", a.Remote(&cobra.Command{
		Use: "verify [NODE]", Short: "Compare the tokens and roles in memory with the store", Args: cmdutil.Args(0, 1),
		Long: `Have one node, or each in turn, read all tokens and other settings from its
store now, and compare them with its memory and its indexes. A node corrects
what differs. If the store itself is damaged, the node exits without using it.

The token needs the observe right. The exit code is 6 if a node found a
difference or was not verified.`,
		Example: "  dsvctl store verify\n  dsvctl store verify n3",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if len(list) == 1 {
			m, err := lookup.MemberStatus(cmd.Context(), c, list[0])
			if err != nil {
				return err
			}
			return verifyStores(cmd.Context(), a, c, m)
		}
		s, err := c.Status(cmd.Context())
		if err != nil {
			return err
		}
		return verifyStores(cmd.Context(), a, c, s.Members...)
	}))
}

// verification is the report of one node, or why there is none.
type verification struct {
	dsv.StoreReport
	Error string `json:"error,omitempty"`
}

func verifyStores(ctx context.Context, a *cmdutil.App, given *client.Client, members ...dsv.MemberStatus) error {
	var all []verification
	var exitErr error
	for _, m := range members {
		var v verification
		c, _, err := lookup.MemberClient(ctx, a, given, m)
		if err == nil {
			v.StoreReport, err = c.VerifyStore(ctx)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		v.Node = m.Node
		if err != nil {
			v.Error = err.Error()
		}
		if err != nil || v.Differences > 0 {
			exitErr = exit.Error(exit.Degraded)
		}
		all = append(all, v)
	}
	printErr := a.Print(map[string]any{"nodes": all}, func(w io.Writer) { verificationTable(w, all) })
	return cmp.Or(printErr, exitErr)
}

func verificationTable(w io.Writer, all []verification) {
	output.Row(w, "NODE", "SETTINGS", "TOOK", "NEXT", "RESULT")
	for _, v := range all {
		if v.Error != "" {
			output.Row(w, string(v.Node), "-", "-", "-", "not verified: "+v.Error)
			continue
		}
		result := "ok"
		if v.Differences > 0 {
			result = fmt.Sprintf("%d corrected: see docs/runbooks/disk-damaged.md", v.Differences)
		}
		output.Row(w, string(v.Node), strconv.Itoa(v.Settings), fmt.Sprintf("%.1fms", v.Took), output.FormatTime(v.Next), result)
		for _, d := range v.Drift {
			output.Row(w, "", "", "", "", fmt.Sprintf("%s: %s %s", d.Kind, d.Type, d.ID))
		}
	}
}
