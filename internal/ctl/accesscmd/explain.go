package accesscmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/review"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

func accessExplain(a *cmdutil.App) *cobra.Command {
	var who dsv.Subject
	var verbNames []string
	cmd := secretio.OnSecret(a, &cobra.Command{
		Use: "explain [NS:]KEY", Short: "Say why a caller may or may not use a secret", Args: cmdutil.Args(1, 1),
		Long: `Say what a caller may do with a secret, and how each rule affects that. The
secret need not exist. Any token can ask about itself. To ask about another
token, a binding or a role, it needs the observe right.

In an environment, the answer is about the layer that the value comes from, and
a right to write any layer counts.

With --verb, the exit code is 4 unless the caller has all of those rights.`,
		Example: `  dsvctl access explain shop/prod:DB_PASSWORD
  dsvctl access explain shop/prod:DB_PASSWORD --caller carl --verb read`,
	}, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		wanted, err := secretVerbs(verbNames)
		if err != nil {
			return err
		}
		for _, flag := range []string{"caller", "binding", "role"} {
			if f := cmd.Flag(flag); f.Changed && f.Value.String() == "" {
				return cmdutil.Usage("--" + flag + " is empty: give a name, or leave the flag out to ask about this token")
			}
		}
		if who.Token, err = callerID(cmd.Context(), c, who.Token); err != nil {
			return err
		}
		rights, p, err := explainValue(cmd.Context(), a, c, p, who)
		if err != nil {
			return err
		}
		lacking := slices.DeleteFunc(wanted.Names(), func(verb string) bool { return slices.Contains(rights.Verbs, verb) })
		err = a.Print(rights, func(w io.Writer) { explanation(w, p, rights, lacking) })
		if err == nil && len(lacking) > 0 {
			return exit.Error(exit.Denied)
		}
		return err
	})
	f := cmd.Flags()
	f.StringVar(&who.Token, "caller", "", "ask about the token with this name or id")
	f.StringVar(&who.Binding, "binding", "", "ask about the logins of ISSUER/NAME")
	f.StringVar(&who.Role, "role", "", "ask about this role")
	f.StringSliceVar(&verbNames, "verb", nil, "fail unless the caller has these rights")
	cmd.MarkFlagsMutuallyExclusive("caller", "binding", "role")
	lookup.CompleteVerbs(cmd, verbsOnSecrets)
	return cmd
}

// callerID returns the id of the token that a name, an id or token:ID stands for, and "" for "".
func callerID(ctx context.Context, c *client.Client, name string) (string, error) {
	id := strings.TrimPrefix(name, "token:")
	switch {
	case name == "" || auth.IsID(id):
		return id, nil
	case output.HasToken(name):
		return "", cmdutil.Usage("--caller takes a token's name or id, not its text. To ask as that token, give --token-file")
	case strings.HasPrefix(name, "login:"):
		return "", cmdutil.Usage("logins cannot be looked up: ask with --binding, or have the person who logged in run this without a flag")
	}
	ids, err := lookup.TokensNamed(ctx, c, name)
	if err != nil {
		return "", err
	}
	if len(ids) == 0 {
		return "", cmdutil.Usage("no token has the id or the name " + name + ": " + lookup.TokenAdvice(ctx, c, name) +
			" Logins cannot be looked up: ask with --binding, or have the person who logged in run this without a flag")
	}
	return lookup.OnlyToken(ctx, c, name, ids)
}

func explanation(w io.Writer, p dsv.Path, r dsv.Rights, lacking []string) {
	output.Row(w, "caller", lookup.FormatSubject(r))
	for _, claim := range review.ClaimTexts(r.Claims) {
		output.Row(w, "claim", claim)
	}
	output.Row(w, "secret", p.String())
	output.Row(w, "may", cmp.Or(strings.Join(r.Verbs, ", "), "nothing"))
	if len(lacking) > 0 {
		output.Row(w, "may not", strings.Join(lacking, ", "))
	}
	for _, note := range r.Notes {
		output.Row(w, "note", note)
	}
	if len(r.Rules) == 0 {
		return
	}
	output.Row(w)
	output.Row(w, "RULE", "RIGHTS", "EFFECT")
	for _, e := range r.Rules {
		output.Row(w, ruleText(e), verbsText(e), effectText(e))
	}
	if r.Omitted > 0 {
		output.Row(w, "and "+output.Pluralize(r.Omitted, "rule")+" about other secrets")
	}
}

func effectText(e dsv.RuleEffect) string {
	if e.Effect == dsv.RuleAllows {
		return strings.TrimSpace("allows " + e.Detail)
	}
	return "none: " + cmp.Or(e.Detail, "it is about other secrets")
}
