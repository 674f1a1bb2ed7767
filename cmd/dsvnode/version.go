package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/version"
)

func versionCommand() *cobra.Command {
	return &cobra.Command{Use: "version", Short: "Print the build", Args: cobra.NoArgs, Run: func(cmd *cobra.Command, _ []string) {
		fmt.Fprintln(cmd.OutOrStdout(), version.Software())
	}}
}
