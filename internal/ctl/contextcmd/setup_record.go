package contextcmd

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/protocol/layers"
)

// recordNewEnvironment records the layers of -n if the last one has never had a secret and is surely meant, since a read
// would take it for a misspelt name. That changes no value that any program has. A project file alone never leads here.
func recordNewEnvironment(cmd *cobra.Command, given *cmdutil.App) error {
	a := *given
	if a.Flags.Namespace == "" || len(a.Settings.Namespaces()) < 2 {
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
	ctx := cmd.Context()
	inherits := a.Settings.LayersBelow(ns.String())
	_, refusal := c.ListEnvironment(ctx, ns, &dsv.EnvironmentOptions{Inherits: inherits})
	if dsv.CodeOf(refusal) != dsv.CodeUnusedLayer {
		return nil
	}
	if !layers.IsLastUnused(refusal) || !isSurelyMeant(ctx, c, a.Flags.EnvironmentFlag(), ns, inherits) {
		a.Note("note: reads will fail for now: %v", refusal)
		return nil
	}
	if _, err := c.SetInherits(ctx, ns, dsv.InheritsRequest{Inherits: inherits}, nil); err != nil {
		a.Note("note: %s cannot be read until it has a secret of its own, because its layers were not recorded: %v", ns, err)
		return nil
	}
	a.Note("note: %s is new, so its layers are now recorded in the cluster: dsvctl ns inherit changes them", ns)
	return nil
}

// isSurelyMeant reports whether the user has typed each part of a new last layer twice, as the name of the environment
// and as the parent of a lower layer, and no name in the cluster hints at a slip.
func isSurelyMeant(ctx context.Context, c *client.Client, name string, ns dsv.Namespace, inherits []dsv.Namespace) bool {
	parent, own := path.Split(ns.String())
	isBeside := func(layer dsv.Namespace) bool { return strings.HasPrefix(layer.String(), parent) }
	if own != name || !slices.ContainsFunc(inherits, isBeside) {
		return false
	}
	others, err := migrate.Namespaces(ctx, c, dsv.ListOptions{Prefix: strings.TrimSuffix(parent, "/"), Deleted: true})
	isAlike := func(other string) bool { // as prod and production are
		return strings.HasPrefix(other, ns.String()) || strings.HasPrefix(ns.String(), other) && len(other) > len(parent)
	}
	if err != nil || slices.ContainsFunc(others, isAlike) {
		return false
	}
	plan, err := c.SetInherits(ctx, ns, dsv.InheritsRequest{Inherits: inherits, DryRun: true}, nil)
	return err == nil && (len(plan.Unused) == 0 || len(others) == 0) // In a new project, no layer has a secret yet.
}
