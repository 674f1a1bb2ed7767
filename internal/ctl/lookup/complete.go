package lookup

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
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// NameSource lists names for a completion. It gives none after an error, since nobody would see that.
type NameSource func(context.Context, *client.Client) []string

// RegisterCompletions adds the completions that follow from a flag's name, or from an argument CALLER, in any command.
func RegisterCompletions(a *cmdutil.App, cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		var complete cobra.CompletionFunc
		switch f.Name {
		case auth.RoleType, auth.IssuerType, auth.BindingType:
			complete = CompleteNames(a, CompleteItemNames(f.Name))
		case "caller":
			complete = CompleteNames(a, CompleteTokenNames)
		case "prefix":
			complete = CompleteNamespaces(a)
		default:
			return
		}
		_ = cmd.RegisterFlagCompletionFunc(f.Name, complete) // A flag that has a completion keeps it.
	})
	if cmd.ValidArgsFunction == nil && strings.Contains(cmd.Use, "CALLER") {
		cmd.ValidArgsFunction = CompleteArgument(a, CompleteTokenNames)
	}
}

// CompleteNames returns a completion that offers the names of a source.
func CompleteNames(a *cmdutil.App, names NameSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, start string) ([]string, cobra.ShellCompDirective) {
		return fromCluster(a, cmd, func(ctx context.Context, c *client.Client) []string { return Matching(names(ctx, c), start) })
	}
}

// CompleteArgument is like Names, for the only argument of a command.
func CompleteArgument(a *cmdutil.App, names NameSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, list []string, start string) ([]string, cobra.ShellCompDirective) {
		if len(list) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return CompleteNames(a, names)(cmd, list, start)
	}
}

// Matching returns the plain words among names that begin with start, sorted and each once.
func Matching(names []string, start string) []string {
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

// CompleteItemNames lists the roles, the issuers or the bindings.
func CompleteItemNames(kind string) NameSource {
	return func(ctx context.Context, c *client.Client) []string {
		items, _ := PolicyItems(ctx, c)
		return lists.FilterMap(items, func(i policyfile.Item) (string, bool) { return i.Path, i.Type == kind })
	}
}

// CompleteOwnRoles lists the caller's roles, which needs no right.
func CompleteOwnRoles(ctx context.Context, c *client.Client) []string {
	me, _ := c.WhoAmI(ctx)
	return me.Roles
}

// CompleteTokenNames lists the tokens by their names, or by their ids where a name is no plain word.
func CompleteTokenNames(ctx context.Context, c *client.Client) []string {
	tokens, _ := c.FindTokens(ctx)
	return lists.Map(tokens, func(t dsv.Token) string {
		if isPlainWord(t.Name) {
			return t.Name
		}
		return t.ID
	})
}

// fromCluster asks the cluster for words to complete, within a second and silently.
func fromCluster(
	a *cmdutil.App, cmd *cobra.Command, query func(context.Context, *client.Client) []string,
) ([]string, cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(cmd.Context(), time.Second)
	defer cancel()
	a.Stderr = io.Discard
	if a.Load(cmd) == nil {
		a.Settings.PinnedBy = "" // Nobody would see the note about a new fingerprint.
		if c, err := a.Client(); err == nil {
			return query(ctx, c), cobra.ShellCompDirectiveNoFileComp
		}
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

// CompleteNamespaces completes a namespace.
func CompleteNamespaces(a *cmdutil.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, start string) ([]string, cobra.ShellCompDirective) {
		return fromCluster(a, cmd, func(ctx context.Context, c *client.Client) []string {
			parent := start[:max(strings.LastIndexByte(start, '/'), 0)]
			all, _ := migrate.Namespaces(ctx, c, dsv.ListOptions{Prefix: parent, Consistency: dsv.Local})
			return slices.DeleteFunc(all, func(ns string) bool { return !strings.HasPrefix(ns, start) })
		})
	}
}

// CompleteKeys completes [NS:]KEY.
func CompleteKeys(a *cmdutil.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, list []string, start string) ([]string, cobra.ShellCompDirective) {
		if len(list) > 0 && cmd.Name() != "copy" && cmd.Name() != "move" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if strings.Contains(start, "/") && !strings.Contains(start, ":") {
			spaces, how := CompleteNamespaces(a)(cmd, list, start)
			return spaces, how | cobra.ShellCompDirectiveNoSpace
		}
		return fromCluster(a, cmd, func(ctx context.Context, c *client.Client) []string {
			colon := strings.IndexByte(start, ':') + 1
			o := dsv.ListOptions{Prefix: start[colon:], Deleted: cmd.Name() == "undelete", Consistency: dsv.Local}
			namespaces := []string{cmp.Or(strings.TrimSuffix(start[:colon], ":"), cmdutil.BareNamespace(a.Settings.Namespace))}
			if colon == 0 && a.Settings.Environment != "" && cmd.Name() == "get" {
				namespaces = a.Settings.Layers
			}
			var names []dsv.Name
			for _, ns := range namespaces {
				listed, _ := Names(ctx, a, c, ns, false, o)
				names = append(names, listed...)
			}
			return lists.Map(names, func(n dsv.Name) string { return start[:colon] + n.Key })
		})
	}
}

// CompleteContexts completes the name of a context.
func CompleteContexts(a *cmdutil.App) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		s, _ := contexts.For(a.Getenv).Load() // A faulty file offers no names.
		return s.Names(), cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteEnvironments completes the name of an environment of the project.
func CompleteEnvironments(a *cmdutil.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, start string) ([]string, cobra.ShellCompDirective) {
		a.Stderr = io.Discard
		_ = a.Load(cmd) // Faulty settings offer no names.
		return Matching(a.Settings.Environments().Names(), start), cobra.ShellCompDirectiveNoFileComp
	}
}
