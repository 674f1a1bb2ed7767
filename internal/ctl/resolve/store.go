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
	e.ReportEffects(ctx, c, note, writes)
	return writes, nil
}

// ReportEffects names the writes that recreate a purged or moved name, and those that override an earlier layer.
func (s *Scope) ReportEffects(ctx context.Context, c *client.Client, note output.NoteFunc, writes []Write) {
	for _, w := range writes {
		if w.Gone == dsv.GonePurged || w.Gone == dsv.GoneMoved {
			note("WARNING: %s:%s %s, and this creates it again", s.NS, w.Key, w.Gone.Phrase(w.MovedTo))
		}
	}
	keys := lists.FilterMap(writes, func(w Write) (dsv.Key, bool) { return w.Key, w.State != dsv.RefSame })
	s.ReportOverrides(ctx, c, note, keys, "overrides")
}

// ReportOverrides names those of the written keys that an earlier layer has too, and returns their layers. verb is
// "overrides", or "would override" for a plan. It reads no value.
func (s *Scope) ReportOverrides(ctx context.Context, c *client.Client, note output.NoteFunc, keys []dsv.Key, verb string) map[dsv.Key]dsv.Namespace {
	layers := slices.DeleteFunc(slices.Clone(s.Fallbacks), func(ns dsv.Namespace) bool { return ns == s.NS })
	if len(layers) == 0 {
		return nil
	}
	last := len(layers) - 1
	below := Scope{Options: Options{Fallbacks: layers[:last], At: s.At, Consistency: s.Consistency}, NS: layers[last]}
	found, err := below.Locate(ctx, c, keys)
	if err != nil {
		note("note: the new values may override some of %s, which could not be read: %v", below.NS, err)
		return nil
	}
	overridden := map[dsv.Key]dsv.Namespace{}
	for _, key := range keys {
		switch at := found[key]; {
		case at.Layer.IsZero():
		case dsv.Code(at.State.State) == dsv.CodeDenied:
			note("note: %s:%s may override a value of %s, which you may not read", s.NS, key, at.Layer)
		default:
			note("note: %s:%s %s the value of %s, which stays as it is", s.NS, key, verb, at.Layer)
			overridden[key] = at.Layer
		}
	}
	return overridden
}
