package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// adaptToSystem gives dsvctl the folders of Windows, and refuses what cannot work there.
func adaptToSystem(a *cmdutil.App, root *cobra.Command) {
	a.Getenv = getenvWithFolders
	terminal.EnableEscapeCodes(os.Stdout)
	if len(os.Args) > 1 {
		cobra.MousetrapHelpText = "" // Otherwise cobra takes the start from a shortcut for a mistake.
	}
	refuseUnixOnly(root)
}

// windowsFolders are the variables that stand in for those of Unix. State stays out of a roaming profile.
var windowsFolders = map[string]string{"HOME": "USERPROFILE", "XDG_CONFIG_HOME": "APPDATA", "XDG_STATE_HOME": "LOCALAPPDATA"}

func getenvWithFolders(name string) string {
	value := os.Getenv(name)
	if instead, ok := windowsFolders[name]; ok && !filepath.IsAbs(value) {
		return os.Getenv(instead)
	}
	return value
}

// unixOnly are the commands, with those below them, that work on a node's machine or in the cluster's directory.
// The keys in both rely on the owners and modes of Unix.
var unixOnly = []string{
	"init", "install", "doctor", "certs", "log", "operator", "restore", "backup get", "people set", "nodes new-key",
	"member add", "member remove", "member replace",
}

// refuseUnixOnly checks in the place of the arguments, so that no other fault is named first and --help still works.
func refuseUnixOnly(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		refuseUnixOnly(sub)
	}
	path := cmd.CommandPath()
	if slices.ContainsFunc(unixOnly, func(name string) bool { return strings.HasPrefix(path+" ", "dsvctl "+name+" ") }) {
		cmd.Args = func(*cobra.Command, []string) error {
			return cmdutil.Usage(path + " does not work on Windows, because it handles the files of a cluster's machines. Run it on Linux, or in WSL")
		}
	}
}
