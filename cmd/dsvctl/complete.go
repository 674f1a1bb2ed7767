package main

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/migrate"
	"github.com/dsvault/dsv/internal/cli/policyfile"
)

// nameSource lists names for a completion. It gives none after an error, since nobody would see that.
type nameSource func(context.Context, *client.Client) []string

// addCompletions has Tab complete what a flag's name or the argument CALLER stands for in every command.
func addCompletions(a *app, cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		var complete cobra.CompletionFunc
		switch f.Name {
		case auth.RoleType, auth.IssuerType, auth.BindingType:
			complete = completeNames(a, itemNames(f.Name))
		case "caller":
			complete = completeNames(a, tokenNames)
		case "prefix":
			complete = completeNamespaces(a)
		default:
			return
		}
		_ = cmd.RegisterFlagCompletionFunc(f.Name, complete) // A flag that has a completion keeps it.
	})
	if cmd.ValidArgsFunction == nil && strings.Contains(cmd.Use, "CALLER") {
		cmd.ValidArgsFunction = completeArgument(a, tokenNames)
	}
}

func completeNames(a *app, names nameSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, start string) ([]string, cobra.ShellCompDirective) {
		return complete(a, cmd, func(ctx context.Context, c *client.Client) []string { return offered(names(ctx, c), start) })
	}
}

// completeArgument is completeNames for the only argument of a command.
func completeArgument(a *app, names nameSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, list []string, start string) ([]string, cobra.ShellCompDirective) {
		if len(list) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return completeNames(a, names)(cmd, list, start)
	}
}

// offered returns the plain words among names that begin with start, sorted and each once.
func offered(names []string, start string) []string {
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, start) || !isPlainWord(name) })
	slices.Sort(names)
	return slices.Compact(names)
}

// isPlainWord reports whether no shell gives a meaning to a name. Others choose these names, and bash expands what it is offered.
func isPlainWord(name string) bool {
	isSpecial := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-/:@%+", r)
	}
	return name != "" && name[0] != '-' && !strings.ContainsFunc(name, isSpecial)
}

// itemNames lists the roles, the issuers or the bindings.
func itemNames(kind string) nameSource {
	return func(ctx context.Context, c *client.Client) []string {
		items, _ := listItems(ctx, c)
		return lists.Pick(items, func(i policyfile.Item) (string, bool) { return i.Path, i.Type == kind })
	}
}

// ownRoles lists the caller's roles, which needs no right.
func ownRoles(ctx context.Context, c *client.Client) []string {
	me, _ := c.WhoAmI(ctx)
	return listOr(me.Roles, me.Role)
}

// tokenNames lists the tokens by their names, or by their ids where a name is no plain word.
func tokenNames(ctx context.Context, c *client.Client) []string {
	tokens, _ := c.FindTokens(ctx)
	return lists.Map(tokens, func(t dsv.Token) string {
		if isPlainWord(t.Name) {
			return t.Name
		}
		return t.ID
	})
}

// complete asks the cluster for words to complete, within a second and silently.
func complete(a *app, cmd *cobra.Command, ask func(context.Context, *client.Client) []string) ([]string, cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(cmd.Context(), time.Second)
	defer cancel()
	a.Stderr = io.Discard
	if a.Load(cmd) == nil {
		a.Settings.PinnedBy = "" // Nobody would see the note about a new fingerprint.
		if c, err := a.Client(); err == nil {
			return ask(ctx, c), cobra.ShellCompDirectiveNoFileComp
		}
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

// completeNamespaces completes a namespace.
func completeNamespaces(a *app) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, start string) ([]string, cobra.ShellCompDirective) {
		return complete(a, cmd, func(ctx context.Context, c *client.Client) []string {
			parent := start[:max(strings.LastIndexByte(start, '/'), 0)]
			all, _ := migrate.Namespaces(ctx, c, dsv.ListOptions{Prefix: parent, Consistency: dsv.Local})
			return slices.DeleteFunc(all, func(ns string) bool { return !strings.HasPrefix(ns, start) })
		})
	}
}

// completeKeys completes [NS:]KEY.
func completeKeys(a *app) cobra.CompletionFunc {
	return func(cmd *cobra.Command, list []string, start string) ([]string, cobra.ShellCompDirective) {
		if len(list) > 0 && cmd.Name() != "copy" && cmd.Name() != "move" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if strings.Contains(start, "/") && !strings.Contains(start, ":") {
			spaces, how := completeNamespaces(a)(cmd, list, start)
			return spaces, how | cobra.ShellCompDirectiveNoSpace
		}
		return complete(a, cmd, func(ctx context.Context, c *client.Client) []string {
			colon := strings.IndexByte(start, ':') + 1
			o := dsv.ListOptions{Prefix: start[colon:], Deleted: cmd.Name() == "undelete", Consistency: dsv.Local}
			names, _ := Names(ctx, a, c, cmp.Or(strings.TrimSuffix(start[:colon], ":"), bareNamespace(a.Settings.Namespace)), false, o)
			return lists.Map(names, func(n dsv.Name) string { return start[:colon] + n.Key })
		})
	}
}
