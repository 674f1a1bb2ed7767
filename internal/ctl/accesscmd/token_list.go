package accesscmd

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
)

func tokenList(a *cmdutil.App) *cobra.Command {
	var where []string
	var count bool
	cmd := a.Remote(&cobra.Command{
		Use: "list", Short: "List tokens", Args: cmdutil.Args(0, 0),
		Long: `List the tokens that are not revoked, expired ones included. With --where, list
those for which every condition holds:

  name, role, created_by,   FIELD=VALUE           FIELD^=BEGINNING
  prefix, verb              'FIELD has any A,B'   'FIELD has all A,B'
  created, expires          'FIELD<TIME', and likewise <=, =, >= and >

TIME is now, now+7d, now-12h, never, 2026-12-15 (that day in UTC) or
2026-12-15T14:30:00Z. prefix and verb are what token create was given, so
prefix=/ finds the tokens for all namespaces. A token with a role has neither.`,
		Example: `  dsvctl token list --where name^=ci- --where 'expires<now+7d'
  dsvctl token list --where 'verb has any delete,destroy' --count`,
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		if count {
			return countTokens(cmd.Context(), a, c, where)
		}
		list, err := c.FindTokens(cmd.Context(), where...)
		if err != nil {
			return err
		}
		return a.Print(map[string]any{"tokens": list}, func(w io.Writer) { tokenTable(a, w, list) })
	})
	cmd.Flags().StringArrayVar(&where, "where", nil, "condition that a token must meet; repeat for more")
	cmd.Flags().BoolVar(&count, "count", false, "print only how many tokens there are")
	return cmd
}

func countTokens(ctx context.Context, a *cmdutil.App, c *client.Client, where []string) error {
	page, err := c.QueryTokens(ctx, dsv.TokenQuery{Where: where, Limit: 1, Count: true})
	if err != nil {
		return err
	}
	if page.Total == nil {
		return dsv.E(dsv.KindInternal, dsv.CodeInternal, "the node has not counted the tokens")
	}
	return a.Print(map[string]int{"total": *page.Total}, func(w io.Writer) { output.Row(w, strconv.Itoa(*page.Total)) })
}

func tokenTable(a *cmdutil.App, w io.Writer, list []dsv.Token) {
	date := func(t dsv.Time) string {
		if a.Width() == 0 || t.IsZero() {
			return output.FormatTime(t)
		}
		return t.UTC().Format("2006-01-02T15:04Z") // With seconds, 80 columns would take a third table.
	}
	output.Row(w, "ID", "NAME", "PREFIXES", "RIGHTS", "CREATED", "BY", "EXPIRES")
	for _, t := range list {
		prefixes := strings.Join(lists.Map(t.Prefixes, func(p string) string { return cmp.Or(p, "(all)") }), ",")
		verbs := strings.Join(t.Verbs, ",")
		if len(t.Verbs) == 0 {
			prefixes, verbs = "-", "role:"+strings.Join(t.Roles, ",")
		}
		if len(t.DeletedRoles) > 0 {
			verbs += " (deleted: " + strings.Join(t.DeletedRoles, ",") + ")"
		}
		if t.EndToEnd {
			verbs += " (end-to-end)"
		}
		output.Row(w, t.ID, t.Name, prefixes, verbs, date(t.Created), t.CreatedBy, date(t.Expires))
	}
}
