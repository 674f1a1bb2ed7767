// Package secretio has what the commands that read or write secrets share: their flags, the input of values and .env
// files, the fallback file, and the output of values.
package secretio

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
)

// ChangesSecret is OnSecret for a command that writes. It announces the change.
func ChangesSecret(a *cmdutil.App, cmd *cobra.Command, run func(*cobra.Command, *client.Client, dsv.Path) error) *cobra.Command {
	return OnSecret(a, cmd, func(cmd *cobra.Command, c *client.Client, p dsv.Path) error {
		if err := a.AnnounceChange(cmd.Context(), c, p.NS); err != nil {
			return err
		}
		return run(cmd, c, p)
	})
}

// OnSecret sets run as the body of cmd, whose first argument is [NS:]KEY.
func OnSecret(a *cmdutil.App, cmd *cobra.Command, run func(*cobra.Command, *client.Client, dsv.Path) error) *cobra.Command {
	cmd.ValidArgsFunction = lookup.CompleteKeys(a)
	return a.Remote(cmd, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if err := a.RefuseEnvironmentAsNamespace(list[0]); err != nil {
			return err
		}
		p, err := a.Path(list[0])
		if err != nil {
			return err
		}
		if err := a.CheckCluster(p.NS); err != nil { // Nobody should type a value in vain.
			return err
		}
		return run(cmd, c, p)
	})
}

// NeedsColon refuses an argument that could mean a namespace or a secret.
func NeedsColon(arg string) error {
	name := strings.TrimSuffix(arg, "/")
	i := strings.LastIndexByte(name, '/')
	if i < 0 || strings.Contains(arg, ":") {
		return nil
	}
	return cmdutil.Usage(fmt.Sprintf("a colon is missing: write %s: for the whole namespace, or %s:%s for one secret", name, name[:i], name[i+1:]))
}

// UpdateFlag adds --update to a command that makes secrets.
func UpdateFlag(cmd *cobra.Command, update *bool) {
	cmd.Flags().BoolVar(update, "update", false, "write a new version if the secret exists with another value")
}
