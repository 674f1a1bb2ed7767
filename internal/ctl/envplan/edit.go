package envplan

import (
	"cmp"
	"context"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Edit is an editing session for one file.
type Edit struct {
	Text    []byte          // what the editor opens: the file, with the value of each NAME=secret(NAME)
	Written []resolve.Write // what Save has stored

	// Approve is called before values are stored. isShown reports whether the editor has shown the old value of a key.
	Approve func(ctx context.Context, e *resolve.File, values map[dsv.Key]dsv.Secret, isShown func(dsv.Key) bool) error

	planner Planner
	c       *client.Client
	old     *resolve.File
	read    []dsv.Reference // of old, with the versions of the last layer
	opened  []string        // names whose values were shown

	offset dsv.Position             // at which read was taken
	since  map[dsv.Key]dsv.Position // for each edited secret: that offset, or the offset of its last conflict
}

// Edit reads the secrets of a file that is to be edited.
func (p *Planner) Edit(ctx context.Context, c *client.Client, e *resolve.File) (*Edit, error) {
	got, err := e.Resolve(ctx, c, p.Note, dotenv.Plan{}, dsv.EnvRequest{Answer: dsv.AnswerValues})
	if err != nil {
		return nil, err
	}
	for i, r := range e.Parsed.References() {
		got.References[i].Reference = r.String() // as it is written, whichever layer has it
		if e.LayerOf(r.Key) != e.NS {
			got.References[i].Version = 0
		}
	}
	ed := &Edit{planner: *p, c: c, old: e, read: got.References, offset: got.Position, since: map[dsv.Key]dsv.Position{}}
	ed.planner.edited = e
	ed.Text, ed.opened = e.Parsed.ForEditing(e.Lookup)
	return ed, nil
}

// ownReference returns what was read for the line name=secret(name), or nil if the old file has no such line.
func (ed *Edit) ownReference(name string) *dsv.Reference {
	for _, x := range ed.old.Parsed.Assignments() {
		for i, r := range ed.read {
			if x.Name == name && x.SelfRef && r.Line == x.Line && r.Reference == "secret("+name+")" {
				return &ed.read[i]
			}
		}
	}
	return nil
}

// plan turns the editor's text into a file with enc() for each value that is secret.
func (ed *Edit) plan(ctx context.Context, text []byte) (e *resolve.File, plan dotenv.Plan, err error) {
	if e, err = resolve.Parse(ed.old.Name, text, ed.old.Options); err != nil {
		return nil, plan, err
	}
	was, now := ed.old.Parsed.PlainValues(), e.Parsed.PlainValues()
	readable := func(name string) bool { // It had a plain value, or was empty and still is.
		return slices.ContainsFunc(ed.old.Parsed.Assignments(), func(x dotenv.Assignment) bool { return x.Name == name && x.Plain }) && (len(was[name]) > 0 || len(now[name]) == 0)
	}
	m, faults := e.Parsed.Mark(func(name string) bool { return !readable(name) }, ed.planner.Literal)
	for _, x := range e.Parsed.Assignments() {
		f := dsv.Fault{Line: x.Line, Name: x.Name, Code: dsv.CodeInvalid}
		if refs := ed.old.Parsed.Only([]string{x.Name}).References(); x.Plain && len(refs) > 0 && ed.ownReference(x.Name) == nil {
			f.Detail = "had " + refs[0].String() + ", which cannot be changed in the editor: restore that reference, and use dsvctl secret update"
		} else if ed.old.Generated && !x.Plain && (!x.SelfRef || ed.ownReference(x.Name) == nil) {
			f.Detail = "has no plain value, and there is no file to keep such a line in"
		}
		if f.Detail != "" {
			faults = append(faults, f)
		}
	}
	if faults = append(faults, m.Skipped...); len(faults) > 0 {
		return nil, plan, dotenv.Refusal(e.Name, faults)
	}
	ed.planner.Note.Lines("note", m.LiteralNotes)
	if e, err = resolve.Parse(e.Name, m.Text, e.Options); err == nil {
		plan, err = ed.planner.Plan(ctx, e, m.Values)
	}
	if err != nil {
		return nil, plan, err
	}
	e.Original = text
	if faults = append(RunFaults(e, plan.Template, false), ed.leaks(plan.Template, ed.old.Known(), e.Known())...); len(faults) > 0 {
		err = dotenv.Refusal(e.Name, faults)
	}
	return e, plan, err
}

// leaks returns a fault for each secret whose value occurs more often in the new template than in the old one, as when
// a line was commented out. A short value counts only after = or in a comment, at the end of a line.
func (ed *Edit) leaks(template []byte, secrets ...iter.Seq2[string, dsv.Secret]) (faults []dsv.Fault) {
	for _, known := range secrets {
		for id, v := range known {
			if !ed.old.Generated && slices.ContainsFunc(strings.FieldsFunc(string(v.Reveal()), func(r rune) bool { return strings.ContainsRune("\r\n\"'\\$`", r) }), func(piece string) bool {
				pattern := regexp.QuoteMeta(strings.ToValidUTF8(piece, "?"))
				if len(piece) < 6 {
					pattern = `(?m)(=["']?|#.* )` + pattern + `["']?\s*$`
				}
				shows := regexp.MustCompile(pattern)
				return len(shows.FindAll(template, -1)) > len(shows.FindAll(ed.old.Original, -1))
			}) {
				faults = append(faults, dsv.Fault{Name: id, Code: dsv.CodeInvalid,
					Detail: "would be readable in " + ed.old.Name + ": remove its value from the comment or plain line. " +
						"The secret's history already keeps old values"})
			}
		}
	}
	return faults
}

// keepsMark reports whether a write replaces a value that is marked as a JSON object with another JSON object.
func (ed *Edit) keepsMark(ctx context.Context, update dsv.Op) (bool, error) {
	if !dotenv.IsObject(update.Value) {
		return false, nil
	}
	old, err := ed.c.Get(ctx, dsv.Path{NS: ed.old.LayerOf(update.Key), Key: update.Key}, nil)
	old.Value.Wipe()
	return old.JSON, err
}

const changedMeanwhileDetail = "was changed by somebody else meanwhile: if you save it again, your value replaces theirs"

// store writes ops unless one of their secrets has changed.
// After such a conflict, the next attempt accepts that secret as it was at the offset now.
func (ed *Edit) store(ctx context.Context, e *resolve.File, ops []dsv.Op, now dsv.Position) error {
	values := map[dsv.Key]dsv.Secret{}
	for _, op := range ops {
		values[op.Key] = op.Value
	}
	if err := ed.Approve(ctx, e, values, func(key dsv.Key) bool { return ed.ownReference(key.String()) != nil }); err != nil {
		return err
	}
	err := preflight.Batch(ctx, ed.c, ed.planner.Note, e.NS, preflight.OpsIfUnchanged(ed.since, ops))
	if dsv.CodeOf(err) != dsv.CodeVersionMismatch || dsv.AsError(err).Index > len(ops) {
		return err
	}
	key := ops[max(dsv.AsError(err).Index, 1)-1].Key
	ed.since[key] = now
	return dotenv.Refusal(e.Name, []dsv.Fault{{Name: key.String(), Code: dsv.CodeVersionMismatch, Detail: changedMeanwhileDetail}})
}

// unchanged returns the keys whose values are the same as when the editor was opened.
func (ed *Edit) unchanged(plan dotenv.Plan) map[dsv.Key]bool {
	same := map[dsv.Key]bool{}
	for _, st := range plan.Stores {
		was, _ := ed.old.Lookup(dotenv.Ref{Kind: dotenv.Secret, Key: st.Key})
		same[st.Key] = ed.ownReference(st.Key.String()) != nil && was.Equal(st.Value)
	}
	return same
}

// reportStored prints what happened to each secret. before is the answer for e from before ops were written.
func (ed *Edit) reportStored(e *resolve.File, ops []dsv.Op, before dsv.Env) {
	for _, op := range ops {
		ed.planner.Note("%sd %s:%s", op.Kind, e.NS, op.Key)
	}
	ed.Written = lists.FilterMap(e.Writes(before), func(w resolve.Write) (resolve.Write, bool) {
		w.Version = 0 // That is the number of the replaced version.
		return w, !e.Unchanged[w.Key]
	})
	e.ReportRecreated(ed.planner.Note, ed.Written)
	for _, name := range ed.opened {
		if _, kept := e.Parsed.PlainValues()[name]; !kept {
			key, _ := dsv.ParseKey(name) // It was parsed before, in a secret().
			ed.planner.Note("%s stays in %s: dsvctl secret delete %[2]s:%[1]s removes it", name, ed.old.LayerOf(key))
		}
	}
}

// Save stores what the editor's text has changed, all or none. If there is a file, commit then writes the template to it.
// After an error Save may be called again.
func (ed *Edit) Save(ctx context.Context, text []byte, commit func(*outfile.File, []byte) error) error {
	e, plan, err := ed.plan(ctx, text)
	if err != nil {
		return err
	}
	e.Update = true
	e.Unchanged = ed.unchanged(plan)
	changed := slices.DeleteFunc(slices.Clone(plan.Stores), func(st dotenv.Store) bool { return e.Unchanged[st.Key] })
	if !ed.old.Generated {
		if err := CheckUnreadable(e, plan.Template, changed); err != nil {
			return err
		}
	}
	now, err := e.Resolve(ctx, ed.c, ed.planner.Note, plan, dsv.EnvRequest{Answer: dsv.AnswerNothing, DryRun: true})
	if err != nil && (now.References == nil || slices.ContainsFunc(now.Faults, func(f dsv.Fault) bool { return f.Code != dsv.CodeDenied })) { // Only changes need rights.
		return err
	}
	var ops []dsv.Op
	var faults []dsv.Fault
	for _, st := range changed {
		op, own := dsv.Op{Kind: dsv.OpCreate, Key: st.Key, Value: st.Value, IfVersion: new(uint64)}, ed.ownReference(st.Key.String())
		i := slices.IndexFunc(e.Parsed.References(), func(r dotenv.Ref) bool { return r.Kind != dotenv.Secret && r.Key == st.Key })
		switch f := (dsv.Fault{Line: st.Line, Name: st.Key.String(), Code: dsv.CodeVersionMismatch}); {
		case own == nil && now.References[i].Version > 0:
			f.Detail = "exists already: write secret(" + f.Name + "), or choose another name"
			faults = append(faults, f)
		case own != nil && own.Version != now.References[i].Version:
			f.Detail = changedMeanwhileDetail
			own.Version = now.References[i].Version
			ed.since[st.Key] = now.Position
			faults = append(faults, f)
		case own != nil && own.Version > 0:
			op.Kind, op.IfVersion = dsv.OpUpdate, &own.Version
			ed.since[st.Key] = cmp.Or(ed.since[st.Key], ed.offset)
			fallthrough
		case own != nil && ed.old.LayerOf(st.Key) != ed.old.NS:
			if op.JSON, err = ed.keepsMark(ctx, op); err != nil {
				return err
			}
		}
		ops = append(ops, op)
	}
	if len(faults) > 0 {
		return dotenv.Refusal(e.Name, faults)
	}
	file, err := Destination{InPlace: !ed.old.Generated}.Prepare(ctx, ed.old, plan.Template)
	if err != nil {
		return err
	}
	defer file.Discard()
	if len(ops) > 0 {
		if err := ed.store(ctx, e, ops, now.Position); err != nil {
			return err
		}
	}
	ed.reportStored(e, ops, now)
	if file == nil {
		ReportCutOff(ed.planner.Note, plan.Template)
		return nil
	}
	WarnOfReadable(ed.planner.Note, file.Name(), plan.Template, plan.Stores)
	return commit(file, plan.Template)
}
