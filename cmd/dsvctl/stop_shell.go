package main

import (
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// stopShell makes the output of a command that has failed to write for a shell fail too, since eval ignores the exit code
// of the command that made its text. The expansion ends a script, and leaves an interactive shell open. It goes only into
// a pipe, because a file may be one that the command has refused to write to.
func stopShell(a *cmdutil.App, failed *cobra.Command) {
	format := failed.Flags().Lookup("format")
	if format == nil || !slices.Contains([]string{"sh", "sh:export"}, format.Value.String()) {
		return
	}
	if info, err := os.Stdout.Stat(); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
		_ = a.Write([]byte(`: "${DSV_EXPORT_FAILED?no secret was loaded}"` + "\n")) // The command has an error already.
	}
}
