package client

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

// maxSkipped limits the placeholder versions that ImportHistory adds to one secret, because each takes a row at every
// node.
const maxSkipped = 100_000

// Import adds one version that was written elsewhere. It uses the fields Import, Value, JSON, Expires, Due, Metadata
// and IfUnchangedSince of op. [Client.ImportHistory] is easier to use.
func (c *Client) Import(ctx context.Context, p dsv.Path, op dsv.Op, o *WriteOptions) (dsv.Written, error) {
	op.Kind = dsv.OpImport
	body := carried.OfOp(op).Apply(dsv.Op{Import: op.Import, Metadata: op.Metadata})
	body.IfUnchangedSince = o.addTo(op).IfUnchangedSince
	if c.EndToEnd() {
		body.Kind, body.Value = op.Kind, op.Value
		return c.writeAtHolders(ctx, "import", p, body, o)
	}
	q := c.newSecretWrite("import", http.MethodPost, p, "/import", o)
	q.valueNS = p.NS
	return c.writeJSON(ctx, q, body, valueOf(op))
}

// ImportHistory imports the versions of a secret into a name that has none, and returns how many of them it has added.
// ops are as for [Client.Import], in the order of their versions, and without Skipped and Last. Versions that are left
// out are imported as destroyed. An open interval ends where the version was deleted or destroyed, or where the next
// one begins.
//
// The secret is not live until its last version is imported. After an error, repeat the call to resume the import. If
// the import is already complete, the call adds nothing. Any other secret of that name gives CodeExists. The token
// needs the rights import and history.
func (c *Client) ImportHistory(ctx context.Context, p dsv.Path, ops []dsv.Op) (imported int, _ error) {
	ops, err := closeIntervals(ops)
	if err != nil {
		return 0, err
	}
	have, err := c.importedSoFar(ctx, p, ops)
	if err != nil {
		return 0, err
	}
	for _, op := range ops {
		if op.Import.Version <= have {
			continue
		}
		for have < op.Import.Version {
			step := importStep(op, have)
			if _, err := c.Import(ctx, p, step, nil); err != nil {
				return imported, err
			}
			have = step.Import.Version
		}
		imported++
	}
	return imported, nil
}

// importStep returns the next import on the way from version have to op. That is op itself, unless more versions lie
// between them than one request may skip.
func importStep(op dsv.Op, have uint64) dsv.Op {
	gap := op.Import.Version - have - 1
	if gap+uint64(len(op.Import.Intervals)) <= dsv.MaxImportedIntervals {
		op.Import.Skipped = gap
		return op
	}
	n := min(gap, dsv.MaxImportedIntervals)
	at := op.Import.Intervals[0].From
	return dsv.Op{Import: &dsv.ImportedVersion{
		Version:   have + n,
		Skipped:   n - 1,
		Destroyed: true,
		Intervals: []dsv.Interval{{From: at, To: at}},
	}}
}

// closeIntervals checks ops, and returns a copy in which only a live last version has an open interval.
func closeIntervals(ops []dsv.Op) ([]dsv.Op, error) {
	last := uint64(0)
	for _, op := range ops {
		switch {
		case op.Import == nil || op.Import.Version <= last:
			return nil, dsv.Invalid("versions", "must be positive numbers, ascending and distinct")
		case len(op.Import.Intervals) == 0 || len(op.Import.Intervals) > dsv.MaxImportedIntervals:
			return nil, dsv.Invalid("intervals", "must be 1 to 1000 for each version")
		}
		last = op.Import.Version
	}
	if last == 0 || last-uint64(len(ops)) > maxSkipped {
		return nil, dsv.Invalid("versions", "must be at least one, and leave out at most 100,000")
	}
	ops = slices.Clone(ops)
	for i := range ops {
		v := *ops[i].Import
		v.Intervals = slices.Clone(v.Intervals)
		v.Last = v.Version == last
		ends := []dsv.Time{v.DeletedAt, v.DestroyedAt}
		if !v.Last {
			ends = append(ends, ops[i+1].Import.Intervals[0].From, ops[i].Expires)
		}
		ends = slices.DeleteFunc(ends, dsv.Time.IsZero)
		newest := &v.Intervals[len(v.Intervals)-1]
		switch {
		case !newest.To.IsZero():
		case len(ends) > 0:
			newest.To = slices.MinFunc(ends, func(a, b dsv.Time) int { return a.Compare(b.Time) })
		case v.Destroyed: // The time is unknown, but it was before now.
			newest.To = dsv.Time{Time: time.Now()}
		}
		ops[i].Import = &v
	}
	return ops, nil
}

// importedSoFar returns the last version of a secret, or 0 if it has none. It fails unless the existing versions come
// from an import of ops.
func (c *Client) importedSoFar(ctx context.Context, p dsv.Path, ops []dsv.Op) (uint64, error) {
	h, err := c.History(ctx, p, nil)
	if dsv.KindOf(err) == dsv.KindNotFound {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	have := uint64(len(h.Versions))
	for _, op := range ops {
		if n := op.Import.Version; n <= have && !sameOrigin(h.Versions[n-1], op.Import) {
			return 0, &dsv.Error{Kind: dsv.KindConflict, Code: dsv.CodeExists, Op: "import", Path: p.String(),
				Detail: "the secret exists with a different history"}
		}
	}
	return have, nil
}

// sameOrigin reports whether v can be the result of importing in. An import keeps the given time, unless that was in
// the future.
func sameOrigin(v dsv.Version, in *dsv.ImportedVersion) bool {
	given := cmp.Or(in.RequestedAt, in.Intervals[0].From)
	want := min(max(given.UnixMicro(), 1), v.ImportedAt.UnixMicro())
	return !v.ImportedAt.IsZero() && v.Author == in.Author && v.RequestedAt.UnixMicro() == want
}
