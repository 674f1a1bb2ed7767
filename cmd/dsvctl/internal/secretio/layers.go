package secretio

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/cmdutil"
	"github.com/dsvault/dsv/internal/cli/resolve"
)

// NoteOverrides names those of the stored secrets that hide a value of a lower layer of the project.
func NoteOverrides(ctx context.Context, a *cmdutil.App, c *client.Client, stored ...dsv.Reference) {
	for _, layer := range a.Settings.Layers {
		scope := resolve.Scope{Options: resolve.Options{Fallbacks: a.Settings.LayersBelow(layer)}}
		var keys []dsv.Key
		for _, r := range stored {
			p, err := a.Path(r.Reference)
			if err == nil && p.NS.String() == layer && r.State != dsv.RefSame {
				scope.NS = p.NS
				keys = append(keys, p.Key)
			}
		}
		for part := range slices.Chunk(keys, dsv.MaxBatchOps) {
			scope.ReportOverrides(ctx, c, a.Note, part)
		}
	}
}
