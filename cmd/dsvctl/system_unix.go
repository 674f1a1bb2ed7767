//go:build unix

package main

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// adaptToSystem changes nothing, since every command works on Unix.
func adaptToSystem(*cmdutil.App, *cobra.Command) {}
