package preflight

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// ReportDropped names the dates that the replaced version had and the new version lacks.
// It also warns if the write has reused the old name of a moved secret.
func ReportDropped(note output.NoteFunc, name string, w dsv.Written) {
	if w.Replaced.Moved {
		note("WARNING: %s had been moved, so this is a new secret. The moved one keeps its value", name)
	}
	if old := w.Replaced.Expires; !old.IsZero() && w.Expires.IsZero() {
		tense := "was set to expire"
		if !old.After(time.Now()) {
			tense = "had expired"
		}
		note("note: %s %s at %s; the new version does not expire", name, tense, output.FormatTime(old))
	}
	if old := w.Replaced.Due; !old.IsZero() && w.Due.IsZero() {
		note("note: %s was due at %s; the new version has no due date, until dsvctl secret due sets one", name, output.FormatTime(old))
	}
}

// Env calls [client.Client.Env], and reports the dates that the stored values have dropped.
func Env(ctx context.Context, c *client.Client, note output.NoteFunc, ns dsv.Namespace, q dsv.EnvRequest) (dsv.Env, error) {
	got, err := c.Env(ctx, ns, q, nil)
	reported := map[string]bool{}
	for _, r := range got.References {
		if r.Replaced == (dsv.Replaced{}) || reported[r.Reference] {
			continue
		}
		reported[r.Reference] = true
		if i := slices.IndexFunc(q.Values, func(op dsv.Op) bool { return r.Reference == "enc("+op.Key.String()+")" }); i >= 0 {
			reportWrite(note, ns, q.Values[i], dsv.Written{Expires: r.Expires, Due: r.Due, Replaced: r.Replaced})
		}
	}
	return got, err
}

// Batch calls [client.Client.Batch], and reports the dates that the stored values have dropped.
func Batch(ctx context.Context, c *client.Client, note output.NoteFunc, ns dsv.Namespace, ops []dsv.Op) error {
	got, err := c.Batch(ctx, ns, ops, nil)
	for i, w := range got.Written {
		reportWrite(note, ns, ops[i], w)
	}
	return err
}

// reportWrite calls ReportDropped for one of many writes. It also prints a note if the secret is no longer a JSON object.
func reportWrite(note output.NoteFunc, ns dsv.Namespace, op dsv.Op, w dsv.Written) {
	name := dsv.Path{NS: ns, Key: op.Key}.String()
	ReportDropped(note, name, w)
	if w.Replaced.JSON && !dotenv.IsObject(op.Value) {
		note("note: %s was a JSON object; the new version has no fields", name)
	}
}
