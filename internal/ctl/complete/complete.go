// Package complete provides shell completion for arguments and flags.
package complete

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
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// NameSource lists names for a completion. It gives none after an error, since nobody would see that.
type NameSource func(context.Context, *client.Client) []string

// Register adds the completions that follow from a flag's name, or from an argument CALLER, in any command.
func Register(a *cmdutil.App, cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		var complete cobra.CompletionFunc
		switch f.Name {
		case auth.RoleType, auth.IssuerType, auth.BindingType:
			complete = Names(a, ItemNames(f.Name))
		case "caller":
			complete = Names(a, TokenNames)
		case "prefix":
			complete = Namespaces(a)
		default:
			return
		}
		_ = cmd.RegisterFlagCompletionFunc(f.Name, complete) // A flag that has a completion keeps it.
	})
	if cmd.ValidArgsFunction == nil && strings.Contains(cmd.Use, "CALLER") {
		cmd.ValidArgsFunction = Argument(a, TokenNames)
	}
}

// Names returns a completion that offers the names of a source.
func Names(a *cmdutil.App, names NameSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, start string) ([]string, cobra.ShellCompDirective) {
		return fromCluster(a, cmd, func(ctx context.Context, c *client.Client) []string { return Matching(names(ctx, c), start) })
	}
}

// Argument is like Names, for the only argument of a command.
func Argument(a *cmdutil.App, names NameSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, list []string, start string) ([]string, cobra.ShellCompDirective) {
		if len(list) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return Names(a, names)(cmd, list, start)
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

// ItemNames lists the roles, the issuers or the bindings.
func ItemNames(kind string) NameSource {
	return func(ctx context.Context, c *client.Client) []string {
		items, _ := lookup.PolicyItems(ctx, c)
		return lists.FilterMap(items, func(i policyfile.Item) (string, bool) { return i.Path, i.Type == kind })
	}
}

// OwnRoles lists the caller's roles, which needs no right.
func OwnRoles(ctx context.Context, c *client.Client) []string {
	me, _ := c.WhoAmI(ctx)
	return lookup.ListOr(me.Roles, me.Role)
}

// TokenNames lists the tokens by their names, or by their ids where a name is no plain word.
func TokenNames(ctx context.Context, c *client.Client) []string {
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

// Namespaces completes a namespace.
func Namespaces(a *cmdutil.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, start string) ([]string, cobra.ShellCompDirective) {
		return fromCluster(a, cmd, func(ctx context.Context, c *client.Client) []string {
			parent := start[:max(strings.LastIndexByte(start, '/'), 0)]
			all, _ := migrate.Namespaces(ctx, c, dsv.ListOptions{Prefix: parent, Consistency: dsv.Local})
			return slices.DeleteFunc(all, func(ns string) bool { return !strings.HasPrefix(ns, start) })
		})
	}
}

// Keys completes [NS:]KEY.
func Keys(a *cmdutil.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, list []string, start string) ([]string, cobra.ShellCompDirective) {
		if len(list) > 0 && cmd.Name() != "copy" && cmd.Name() != "move" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if strings.Contains(start, "/") && !strings.Contains(start, ":") {
			spaces, how := Namespaces(a)(cmd, list, start)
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
				listed, _ := lookup.Names(ctx, a, c, ns, false, o)
				names = append(names, listed...)
			}
			return lists.Map(names, func(n dsv.Name) string { return start[:colon] + n.Key })
		})
	}
}

// Contexts completes the name of a context.
func Contexts(a *cmdutil.App) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		s, _ := contexts.For(a.Getenv).Load() // A faulty file offers no names.
		return s.Names(), cobra.ShellCompDirectiveNoFileComp
	}
}

// Environments completes the name of an environment of the project.
func Environments(a *cmdutil.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, start string) ([]string, cobra.ShellCompDirective) {
		a.Stderr = io.Discard
		_ = a.Load(cmd) // Faulty settings offer no names.
		return Matching(a.Settings.Environments().Names(), start), cobra.ShellCompDirectiveNoFileComp
	}
}
