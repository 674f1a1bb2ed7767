//go:build unix

package main

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/cmd/dsvctl/internal/cmdutil"
)

// adaptToSystem changes nothing, since every command works on Unix.
func adaptToSystem(*cmdutil.App, *cobra.Command) {}
