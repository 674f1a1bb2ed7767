package resolve

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Write is the outcome of one enc().
type Write struct {
	Key dsv.Key `json:"-"`
	dsv.Reference
}

// Writes returns each enc() of the file once, with its state in an answer. Its reference is NAMESPACE:KEY.
func (e *File) Writes(got dsv.Env) []Write {
	refs := e.Parsed.References()
	var writes []Write
	for i, answer := range got.References {
		key := refs[i].Key
		if refs[i].Kind == dotenv.Secret || slices.ContainsFunc(writes, func(w Write) bool { return w.Key == key }) {
			continue
		}
		answer.Reference = dsv.Path{NS: e.NS, Key: key}.String()
		writes = append(writes, Write{Key: key, Reference: answer})
	}
	return writes
}

// Preview returns the keys whose values the plan would replace. A later Store fails if it finds other versions.
func (e *File) Preview(ctx context.Context, c *client.Client, plan dotenv.Plan) (replaced []string, _ error) {
	silent := func(string, ...any) {} // Store gives the same notes.
	got, err := e.Resolve(ctx, c, silent, plan, dsv.EnvRequest{Answer: dsv.AnswerNothing, DryRun: true})
	if err != nil {
		return nil, err
	}
	e.previewed = map[dsv.Key]*uint64{}
	for _, w := range e.Writes(got) {
		if w.Version > 0 || w.State == dsv.RefNew { // A caller who may not read learns no version.
			e.previewed[w.Key] = &w.Version
		}
		if w.State == dsv.RefChanged {
			replaced = append(replaced, w.Key.String())
		}
	}
	return replaced, nil
}

// Store writes all secrets of the plan atomically.
func (e *File) Store(ctx context.Context, c *client.Client, note output.NoteFunc, plan dotenv.Plan) ([]Write, error) {
	got, err := e.Resolve(ctx, c, note, plan, dsv.EnvRequest{Answer: dsv.AnswerNothing})
	if err != nil {
		return nil, err
	}
	ReportStored(note, got.References, e.NS.String())
	if got.References == nil { // The answer was lost, and only the outcome of the whole write is known.
		got.References = lists.Map(e.Parsed.References(), func(r dotenv.Ref) dsv.Reference {
			return dsv.Reference{Line: r.Line, State: dsv.RefFound}
		})
	}
	writes := e.Writes(got)
	e.ReportRecreated(note, writes)
	return writes, nil
}

// ReportRecreated names the writes that recreate a purged or moved name.
func (s *Scope) ReportRecreated(note output.NoteFunc, writes []Write) {
	for _, w := range writes {
		if w.Gone == dsv.GonePurged || w.Gone == dsv.GoneMoved {
			note("WARNING: %s:%s %s, and this creates it again", s.NS, w.Key, w.Gone.Phrase(w.MovedTo))
		}
	}
}
