package cmdutil

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
)

// Usage is a fault of the command line.
func Usage(detail string) error { return dsv.Invalid("", detail) }

// Args refuses another number of arguments than low to high.
func Args(low, high int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, list []string) error {
		switch {
		case len(list) < low:
			return Usage("too few arguments: " + cmd.Parent().CommandPath() + " " + cmd.Use)
		case len(list) > high:
			return Usage("too many arguments: " + cmd.Parent().CommandPath() + " " + cmd.Use)
		}
		return nil
	}
}

// Group is a command that only holds others.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{Use: use, Short: short, Args: OnlySubcommands, RunE: func(cmd *cobra.Command, _ []string) error {
		_ = cmd.Help()
		return Usage("a subcommand is missing")
	}}
	g.Annotations = map[string]string{groupAnnotation: "yes"}
	g.AddCommand(commands...)
	return g
}

// groupAnnotation annotates the commands of group.
const groupAnnotation = "group"

func IsGroup(cmd *cobra.Command) bool {
	return !cmd.HasParent() || cmd.Annotations[groupAnnotation] != ""
}
