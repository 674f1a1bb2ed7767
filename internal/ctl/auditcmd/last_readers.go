package auditcmd

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// mostNamed is how many readers are listed before a question.
const mostNamed = 20

// NoteLastReaders names those whose last read of a secret was of one of some versions, or of any if there are none.
// It never fails, and gives up after a few seconds.
func NoteLastReaders(ctx context.Context, a *cmdutil.App, c *client.Client, p dsv.Path, versions []uint64) {
	ctx, cancel := context.WithTimeout(ctx, readersTimeout)
	defer cancel()
	if c = auditorOf(ctx, a, c, p); c == nil {
		a.Note("note: to see who still uses it, you need the audit right")
		return
	}
	answer, err := c.AuditReaders(ctx, dsv.AuditFilter{Namespace: p.NS.String(), Key: p.Key.String()})
	if err != nil {
		a.Note("WARNING: the audit log does not say who still uses it: %v", err)
		return
	}
	isSpared := func(r dsv.AuditReader) bool {
		return !r.Summed && (r.Version == 0 || len(versions) > 0 && !slices.Contains(versions, r.Version))
	}
	if hit := slices.DeleteFunc(slices.Concat(answer.Behind, answer.Current), isSpared); len(hit) > 0 {
		a.Note("WARNING: these callers may still use what you are about to destroy, because it is the last version that they read:")
		for _, r := range hit[:min(len(hit), mostNamed)] {
			a.Note("  %s: version %d, at %s", lookup.FormatReader(r.AuditUse), r.Version, output.FormatTime(r.Last))
		}
		if len(hit) > mostNamed {
			a.Note("  and %d more", len(hit)-mostNamed)
		}
	}
	for _, doubt := range lookup.ReaderDoubts(slices.DeleteFunc(answer.Uncertain, isSpared)) {
		a.Note("WARNING: %s", doubt)
	}
	if !answer.ReadsComplete {
		a.Note("WARNING: readers may be missing: dsvctl audit readers %s --behind says why", p)
	}
}
