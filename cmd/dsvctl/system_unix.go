//go:build unix

package main

import "github.com/spf13/cobra"

// adaptToSystem changes nothing, since every command works on Unix.
func adaptToSystem(*app, *cobra.Command) {}
