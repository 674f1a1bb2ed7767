package contextcmd

import (
	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// recordNewEnvironment records the layers of -n if the last one has never had a secret, since a read would take it for
// a misspelt name. That changes no value that any program has. A project file alone never leads here.
func recordNewEnvironment(cmd *cobra.Command, given *cmdutil.App) error {
	a := *given
	layers := a.Settings.Namespaces()
	if a.Flags.Namespace == "" || len(layers) < 2 {
		return nil
	}
	a.Flags.Namespace = ""
	a.Settings = cmdutil.Settings{NoRetry: true}
	if err := a.Load(cmd); err != nil || len(a.Settings.Addr) == 0 {
		return err
	}
	c, err := a.Client()
	if err != nil {
		return nil // The first command that needs the cluster says what is wrong with the settings.
	}
	defer c.Close()
	ns, err := a.Namespace()
	if err != nil {
		return err
	}
	inherits := a.Settings.LayersBelow(ns.String())
	if _, err := c.ListEnvironment(cmd.Context(), ns, &dsv.EnvironmentOptions{Inherits: inherits}); dsv.CodeOf(err) != dsv.CodeUnusedLayer {
		return nil
	}
	if _, err := c.SetInherits(cmd.Context(), ns, dsv.InheritsRequest{Inherits: inherits}, nil); err != nil {
		a.Note("note: %s cannot be read until it has a secret of its own, because its layers were not recorded: %v", ns, err)
		return nil
	}
	a.Note("note: %s is new, so its layers are now recorded in the cluster: dsvctl ns inherit changes them", ns)
	return nil
}
