// Package signing signs settings with an admin token or an operator key, sends them, and confirms that the nodes have
// applied them.
package signing

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// Command is like [cmdutil.App.Remote], for a command that needs only an admin's signature. Its client sends no token,
// because the ordinary token may be missing.
func Command(a *cmdutil.App, cmd *cobra.Command, run func(*cobra.Command, *client.Client, []string) error) *cobra.Command {
	cmd.PreRun = func(*cobra.Command, []string) {
		if text, _ := textfile.ReadBytes(a.Settings.CA, textfile.MaxSize); len(text) > 0 {
			// It may be a pipe, and token revoke makes several clients.
			a.Settings.CA, a.Settings.CAPEM = "", string(text)
		}
		a.ObserverSettings = new(a.Settings)
		a.Settings.DropCredentials()
	}
	AdminFlag(a, cmd)
	return a.Remote(cmd, run)
}

// Observer returns a copy of the app that sends the ordinary token, with which a signed command looks names up.
func Observer(a *cmdutil.App) *cmdutil.App {
	observer := *a
	if a.ObserverSettings != nil {
		observer.Settings = *a.ObserverSettings
	}
	return &observer
}

// KeepOrdinaryToken reads the ordinary token of a signed command for several clients, since its file may be a pipe.
func KeepOrdinaryToken(a *cmdutil.App) error {
	if a.ObserverSettings == nil || a.ObserverSettings.TokenFile == "" {
		return nil
	}
	token, err := a.ReadToken(a.ObserverSettings.TokenFile)
	if err != nil {
		return err
	}
	a.ObserverSettings.TokenFile = ""
	a.ObserverSettings.Token = token
	return nil
}

// PolicyItems lists the cluster's roles, issuers and bindings.
func PolicyItems(ctx context.Context, a *cmdutil.App) ([]policyfile.Item, error) {
	c, err := Observer(a).Client()
	if err != nil {
		return nil, err
	}
	return lookup.PolicyItems(ctx, c)
}
