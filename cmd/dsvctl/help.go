package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/cli/output"
)

// wrapHelp makes the help of all commands fit the terminal. Examples stay as they are, so that they can be pasted.
func (a *app) wrapHelp(root *cobra.Command) {
	write := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, list []string) {
		width := a.width()
		out := cmd.OutOrStdout()
		var help strings.Builder
		cmd.SetOut(&help)
		write(cmd, list)
		cmd.SetOut(out)
		for line := range strings.Lines(help.String()) {
			line = strings.TrimSuffix(line, "\n")
			if width > 0 && !strings.Contains(cmd.Example, line) {
				line = output.WrapLine(line, width)
			}
			fmt.Fprintln(out, line)
		}
	})
}

// addSection adds commands to the root, which its help lists under a title. The sections keep their order.
func addSection(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
	}
	root.AddCommand(commands...)
}
