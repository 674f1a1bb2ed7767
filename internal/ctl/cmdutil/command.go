package cmdutil

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
)

// Usage returns the error for a mistake on the command line.
func Usage(detail string) error { return dsv.Invalid("", detail) }

// Args accepts between low and high arguments.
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

// Group returns a command that only holds subcommands.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{Use: use, Short: short, Args: OnlySubcommands, RunE: func(cmd *cobra.Command, _ []string) error {
		_ = cmd.Help()
		return Usage("a subcommand is missing")
	}}
	g.Annotations = map[string]string{groupAnnotation: "yes"}
	g.AddCommand(commands...)
	return g
}

// groupAnnotation marks the commands that Group has made.
const groupAnnotation = "group"

// IsGroup reports whether cmd only holds subcommands.
func IsGroup(cmd *cobra.Command) bool {
	return !cmd.HasParent() || cmd.Annotations[groupAnnotation] != ""
}
