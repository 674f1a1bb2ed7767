package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// wrapHelp makes the help of all commands fit 80 columns. Examples stay as they are, so that they can be pasted.
func wrapHelp(root *cobra.Command) {
	write := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, list []string) {
		out := cmd.OutOrStdout()
		var help strings.Builder
		cmd.SetOut(&help)
		write(cmd, list)
		cmd.SetOut(out)
		for line := range strings.Lines(help.String()) {
			line = strings.TrimSuffix(line, "\n")
			if !strings.Contains(cmd.Example, line) {
				line = wrapLine(line, standardWidth)
			}
			fmt.Fprintln(out, line)
		}
	})
}
