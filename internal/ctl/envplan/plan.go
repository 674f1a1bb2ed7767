// Package envplan works out what dsvctl env encrypt, render, edit and diff do with a .env file: which values are
// stored, what the template becomes, and what would be lost or stay readable.
package envplan

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// Planner determines which values of a file are to be stored. It does not contact the cluster.
type Planner struct {
	Literal    bool // an ambiguous value is meant as it is written
	AllowEmpty bool
	Guard      foreign.Guard
	Note       output.NoteFunc

	// Missing gets the plaintext of an enc() that has none. found is false if there is no way to get it.
	Missing func(ctx context.Context, key string) (value dsv.Secret, found bool, err error)

	edited *resolve.File // in an editing session, the file whose secrets were opened
}

// Plan finds the plaintext of every enc() in e: in values, in the file itself, or from Missing. The caller wipes the plan.
func (p *Planner) Plan(ctx context.Context, e *resolve.File, values map[string]dsv.Secret) (dotenv.Plan, error) {
	if err := e.Parsed.CheckLimits(); err != nil { // Nobody should type values in vain.
		return dotenv.Plan{}, err
	}
	plan, faults := e.Parsed.Template(values, p.Literal)
	if len(plan.Missing) > 0 {
		plan.Wipe() // it is made again
	}
	for _, r := range plan.Missing { // Missing is empty if there are faults.
		key := r.Key.String()
		switch value, found, err := p.Missing(ctx, key); {
		case err != nil:
			return dotenv.Plan{}, err
		case found:
			values[key] = value
		default:
			faults = append(faults, dsv.Fault{Line: r.Line, Name: r.String(), Code: dsv.CodeInvalid, Detail: "has no plaintext: give --value " + key + "=@FILE"})
		}
	}
	if len(plan.Missing) > 0 && len(faults) == 0 {
		plan, faults = e.Parsed.Template(values, p.Literal)
	}
	guard := p.Guard.Within(e.Original)
	for _, st := range plan.Stores {
		name := st.Key.String()
		if detail := guard.Fault(name, st.Value.Reveal()); detail != "" && !p.wasOpened(st.Value) {
			faults = append(faults, dsv.Fault{Line: st.Line, Name: name, Code: dsv.CodeInvalid, Detail: detail})
		}
	}
	if len(faults) > 0 {
		return dotenv.Plan{}, dotenv.Refusal(e.Name, faults)
	}
	e.AddPlanned(plan)
	p.Note.Lines("note", plan.LiteralNotes)
	p.reportRequoted(plan.Requoted)
	return plan, p.validate(e, plan)
}

// wasOpened reports whether the editor has shown a value, which is then stored already.
func (p *Planner) wasOpened(value dsv.Secret) bool {
	if p.edited == nil {
		return false
	}
	for _, known := range p.edited.Known() {
		if bytes.Equal(known.Reveal(), value.Reveal()) {
			return true
		}
	}
	return false
}

func (p *Planner) reportRequoted(names []string) {
	for _, name := range names {
		p.Note("note: %s will be rendered with other quotes than it had", name)
	}
}

// validate checks a plan before any request is sent. It refuses a plan that is too large for one batch, an empty value
// without --allow-empty, and a value that equals its own name.
func (p *Planner) validate(e *resolve.File, plan dotenv.Plan) error {
	total := 0
	var faults []dsv.Fault
	for _, st := range plan.Stores {
		total += st.Value.Len()
		if st.Value.Len() == 0 && !p.AllowEmpty {
			faults = append(faults, dsv.Fault{Line: st.Line, Name: st.Key.String(), Code: dsv.CodeInvalid,
				Detail: "has an empty value: give --allow-empty if you intend this"})
		}
		if name := st.Key.String(); bytes.Equal(st.Value.Reveal(), []byte(name)) && !slices.ContainsFunc(e.Parsed.Assignments(), func(x dotenv.Assignment) bool { return x.Name == name }) {
			faults = append(faults, dsv.Fault{Line: st.Line, Code: dsv.CodeInvalid, Detail: "has the value itself in enc(), where it would stay readable: enc() takes a name, like enc(PASSWORD)"})
		}
	}
	if len(faults) > 0 {
		return dotenv.Refusal(e.Name, faults)
	}
	if total > dsv.MaxBatchBytes {
		return dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, e.Name+" stores more than 4 MiB: split it, or store its values with dsvctl secret import")
	}
	return nil
}

// maxAdvised is how many faults get advice, which takes a pass over the file for each.
const maxAdvised = 20

// RunFaults returns a fault for each line that dsvctl run would refuse with the values that are to be stored.
// all is true with --all.
func RunFaults(e *resolve.File, template []byte, all bool) []dsv.Fault {
	file, faults := dotenv.Parse(template)
	was, _ := dotenv.Parse(e.Original)
	if len(faults) > 0 || was == nil {
		return faults
	}
	full := file.WithVariables(func(r dotenv.Ref) (dsv.Secret, bool) {
		if v, ok := e.Lookup(r); ok && !r.HasDefault {
			return v, true
		}
		return dsv.SecretOf([]byte("x")), true
	}, func(string) (string, bool) { return "", false })
	_, faults = full.Variables()
	now, before := file.Assignments(), was.Assignments()
	for i, f := range faults {
		n, _ := slices.BinarySearchFunc(now, f.Line, func(x dotenv.Assignment, line int) int { return x.Line - line })
		faults[i].Line = before[n].Line // a key above may have had many lines
		if f.Code == dsv.CodeInvalid && i < maxAdvised {
			create := "dsvctl secret create -n " + cmp.Or(e.NS.String(), "NAMESPACE") + " " + f.Name
			faults[i].Detail += " (" + create + ")"
			used := was.Needs([]string{f.Name})[1:]
			if len(used) > 0 && all {
				faults[i].Detail = fmt.Sprintf("is built from %s: if none of that is secret, give --except %[1]s. "+
					"Otherwise run %s, and write %s=secret(%[3]s)", strings.Join(used, ","), create, f.Name)
			}
		}
	}
	return faults
}
