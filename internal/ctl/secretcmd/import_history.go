package secretcmd

import (
	"context"
	"io"
	"maps"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/migrate/legacy"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

// importHistory checks all names, then imports them, and then compares both sides.
func (o *importOptions) importHistory(ctx context.Context, a *cmdutil.App, c *client.Client, in *transfer.Importer, from string) error {
	if err := a.AnnounceTreeChange(ctx, c, in.Namespace); err != nil {
		return err
	}
	var source migrate.Source
	switch path, isVault := strings.CutPrefix(from, "vault:"); {
	case legacy.IsDirectory(from):
		old, err := legacy.Open(from, o.sourceToken, a.Settings.Timeout)
		if err != nil {
			return err
		}
		defer old.Close()
		source = old
	case isVault:
		other, err := lookup.VaultClient(a)
		if err != nil {
			return err
		}
		if source, err = in.VaultHistory(ctx, other, path); err != nil {
			return err
		}
	default:
		return cmdutil.Usage(from + " has no history: --history takes vault:MOUNT[/PATH], dsv:CONTEXT, or the directory of a cluster of release 0.1")
	}
	h, err := in.Inspect(ctx, c, from, source)
	if err == nil {
		err = o.confirmOverrides(ctx, a, c, h.Arrivals())
	}
	switch {
	case err != nil:
	case o.dryRun:
		err = printHistoryPlan(a, h)
	default:
		err = h.Copy(ctx)
		if err == nil && a.Flags.WantsData() {
			err = printHistoryPlan(a, h)
		}
	}
	if dsv.CodeOf(err) == dsv.CodeDenied {
		a.Note("--history needs the import, history and read rights, and destroy for an entry with max_versions")
	}
	return err
}

// confirmOverrides asks before an import hides values that an environment inherits. An override of a value that comes
// from the source too is meant.
func (o *importOptions) confirmOverrides(ctx context.Context, a *cmdutil.App, c *client.Client, arrivals transfer.Arrivals) error {
	overrides, err := secretio.FindOverrides(ctx, a, c, arrivals.New...)
	maps.DeleteFunc(overrides, func(p dsv.Path, override secretio.Override) bool {
		return arrivals.All[dsv.Path{NS: override.Layer, Key: p.Key}]
	})
	if err != nil || len(overrides) == 0 {
		return err
	}
	overrides.Note(a, "would override")
	name := overrides.Paths()[0].NS.String()
	return o.question.Ask(name, "this overrides %s in %s", output.Pluralize(len(overrides), "inherited value"), a.ClusterName())
}

func printHistoryPlan(a *cmdutil.App, h *transfer.HistoryImport) error {
	type planned struct {
		Secret   string        `json:"secret"`
		State    migrate.State `json:"state"`
		Versions int           `json:"versions"`
	}
	plan := lists.Map(h.Secrets, func(s *migrate.Secret) planned { return planned{s.Path.String(), s.State, len(s.History.Versions)} })
	return a.Print(map[string]any{"secrets": plan}, func(w io.Writer) {
		for _, p := range plan {
			output.Row(w, string(p.State), p.Secret, output.Pluralize(p.Versions, "version"))
		}
	})
}
