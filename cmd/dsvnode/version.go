package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/node"
)

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of DSV, and which Badger it has",
		Args:  cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintln(cmd.OutOrStdout(), versionText())
		},
	}
}

// versionText returns one line about DSV, and one about its storage engine.
func versionText() string {
	return version.Software() + "\n" + node.Badger().String()
}
