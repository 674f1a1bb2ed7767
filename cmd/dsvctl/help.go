package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// helpWidth is the width of a help that goes to a pipe or a file.
const helpWidth = 100

// The sections of the top-level commands.
const (
	sectionSecrets  = "Secrets:"
	sectionLogin    = "Your cluster and login:"
	sectionAccess   = "Access and audit:"
	sectionCluster  = "Setting up and running a cluster:"
	sectionKeys     = "Keys and certificates:"
	sectionRecovery = "Backup and recovery:"
	sectionOther    = "Other:"
)

// topics has the sections that dsvctl help TOPIC lists.
var topics = map[string][]string{
	"access":     {sectionAccess},
	"operations": {sectionCluster, sectionKeys, sectionRecovery},
}

const overviewEnd = `
More:
  dsvctl help access       Tokens, roles, logins and the audit log
  dsvctl help operations   Installation, nodes, keys, backups and recovery
  dsvctl help --all        All commands and global flags

Flags:
      --context string       cluster to use, by its name in dsvctl context list
  -e, --environment string   environment of the project, like prod
  -n, --namespace string     namespace, like team-a/app
  -o, --output string        table, json or yaml
      --version              print the version
`

// addSection adds commands to the root, which its help lists under a title. The sections keep their order.
func addSection(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
	}
	root.AddCommand(commands...)
}

// setHelp gives the root an overview of one screen, and makes every help fit the terminal.
func setHelp(a *cmdutil.App, root *cobra.Command) {
	root.SetHelpCommand(helpCommand(a))
	root.SetCompletionCommandGroupID(sectionOther)
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		if cmd == root {
			printHelp(a, cmd, overview(root))
			return
		}
		aliases := "\n\nAliases:\n  " + cmd.NameAndAliases()
		about := strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short))
		printHelp(a, cmd, about+"\n\n"+strings.Replace(cmd.UsageString(), aliases, "", 1))
	})
}

// printHelp wraps the lines of a help. Examples stay as they are, so that they can be pasted.
func printHelp(a *cmdutil.App, cmd *cobra.Command, help string) {
	width := cmp.Or(a.Width(), helpWidth)
	for line := range strings.Lines(help) {
		line = strings.TrimSuffix(line, "\n")
		if !strings.Contains(cmd.Example, line) {
			line = output.WrapLine(line, width)
		}
		fmt.Fprintln(cmd.OutOrStdout(), line)
	}
}

func helpHead(root *cobra.Command) string {
	return root.Short + "\n\nUsage:\n  dsvctl COMMAND [flags]\n"
}

// overview lists the everyday commands.
func overview(root *cobra.Command) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s\nExamples:\n%s\n", helpHead(root), root.Example)
	for _, title := range []string{sectionSecrets, sectionLogin} {
		fmt.Fprintf(&text, "\n%s\n", title)
		for _, cmd := range commandsIn(root, title) {
			fmt.Fprintf(&text, "  %-8s  %s\n", cmd.Name(), cmd.Short)
		}
	}
	return text.String() + overviewEnd
}

// catalog lists all commands in and below some sections.
func catalog(root *cobra.Command, titles []string) string {
	var text strings.Builder
	text.WriteString(helpHead(root))
	for _, title := range titles {
		fmt.Fprintf(&text, "\n%s\n", title)
		for _, top := range commandsIn(root, title) {
			eachCommand(top, func(cmd *cobra.Command) {
				if !cmd.Hidden && cmd.Runnable() && !cmdutil.IsGroup(cmd) {
					fmt.Fprintf(&text, "  %-22s  %s\n", strings.TrimPrefix(cmd.CommandPath(), "dsvctl "), cmd.Short)
				}
			})
		}
	}
	return text.String()
}

func commandsIn(root *cobra.Command, title string) []*cobra.Command {
	return lists.FilterMap(root.Commands(), func(c *cobra.Command) (*cobra.Command, bool) { return c, c.GroupID == title && !c.Hidden })
}

func helpCommand(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "help [COMMAND | access | operations]", Short: "Explain a command, or list those of a topic", GroupID: sectionOther,
		Example:           "  dsvctl help secret put\n  dsvctl help --all",
		ValidArgsFunction: completeHelp,
	}
	all := cmd.Flags().Bool("all", false, "list all commands and global flags")
	cmd.RunE = func(cmd *cobra.Command, list []string) error {
		root := cmd.Root()
		if titles, isTopic := topics[strings.Join(list, " ")]; isTopic {
			printHelp(a, root, catalog(root, titles))
			return nil
		}
		named, rest, err := root.Find(list)
		switch {
		case err != nil:
			return err
		case cmdutil.IsGroup(named) && len(rest) > 0:
			return cmdutil.OnlySubcommands(named, rest)
		case named == root && *all:
			titles := lists.Map(root.Groups(), func(g *cobra.Group) string { return g.ID })
			printHelp(a, root, catalog(root, titles)+"\nFlags:\n"+root.PersistentFlags().FlagUsages())
			return nil
		}
		named.InitDefaultHelpFlag()
		return named.Help()
	}
	return cmd
}

func completeHelp(cmd *cobra.Command, list []string, start string) ([]string, cobra.ShellCompDirective) {
	named, _, _ := cmd.Root().Find(list) // It gives the last command that it knows.
	names := lists.FilterMap(named.Commands(), func(c *cobra.Command) (string, bool) { return c.Name(), !c.Hidden })
	if len(list) == 0 {
		names = slices.AppendSeq(names, maps.Keys(topics))
	}
	return lookup.Matching(names, start), cobra.ShellCompDirectiveNoFileComp
}
