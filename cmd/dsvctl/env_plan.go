package main

import (
	"bytes"
	"context"
	"regexp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/cli/terminal"
	"github.com/dsvault/dsv/internal/dotenv"
)

// plan finds the plaintext of every enc() in e: what was handed in, the file
// itself, the environment where that was asked for, a prompt on a terminal.
func (a *app) plan(ctx context.Context, e *envFile, s *storing, values map[string]dsv.Secret) (dotenv.Plan, error) {
	if err := e.file.CheckLimits(); err != nil { // Nobody should type values in vain.
		return dotenv.Plan{}, err
	}
	plan, faults := e.file.Template(values, s.literal)
	if len(plan.Missing) > 0 {
		plan.Wipe() // it is made again
	}
	for _, r := range plan.Missing { // there is none with a fault
		key := r.Key.String()
		var err error
		switch {
		case s.fromEnv && a.getenv(key) != "":
			values[key] = dsv.SecretOf([]byte(a.getenv(key)))
		case terminal.Is(a.stdin):
			values[key], err = a.prompt(ctx, key, "--value "+key+"=@FILE")
		default:
			faults = append(faults, dsv.Fault{Line: r.Line, Name: r.String(), Code: dsv.CodeInvalid, Detail: "has no plaintext: give --value " + key + "=@FILE"})
		}
		if err != nil {
			return dotenv.Plan{}, err
		}
	}
	if len(plan.Missing) > 0 && len(faults) == 0 {
		plan, faults = e.file.Template(values, s.literal)
	}
	for _, st := range plan.Stores {
		name := st.Key.String()
		if s.deliberate(name) {
			continue
		}
		if detail := a.ciphertextFault(name, st.Value.Reveal()); detail != "" {
			faults = append(faults, dsv.Fault{Line: st.Line, Name: name, Code: dsv.CodeInvalid, Detail: detail})
		}
	}
	if len(faults) > 0 {
		return dotenv.Plan{}, dotenv.Refusal(e.name, faults)
	}
	for _, st := range plan.Stores {
		e.known[dotenv.Ref{NS: e.ns, Key: st.Key}.ID()] = st.Value
	}
	a.tellLines("note", plan.Settled)
	a.tellRequoted(plan.Requoted)
	return plan, a.fits(e, plan)
}

func (a *app) tellRequoted(names []string) {
	for _, name := range names {
		a.note("note: %s will be rendered with other quotes than it had", name)
	}
}

// fits refuses a plan that no batch takes, and one that stores an empty value
// without --allow-empty, or a value under itself as its name, before anything is asked.
func (a *app) fits(e *envFile, plan dotenv.Plan) error {
	total := 0
	var faults []dsv.Fault
	for _, st := range plan.Stores {
		total += st.Value.Len()
		if st.Value.Len() == 0 && !a.allowEmpty {
			faults = append(faults, dsv.Fault{Line: st.Line, Name: st.Key.String(), Code: dsv.CodeInvalid, Detail: "has an empty value: give --allow-empty if that is meant"})
		}
		if name := st.Key.String(); bytes.Equal(st.Value.Reveal(), []byte(name)) && !slices.ContainsFunc(e.file.Assignments(), func(x dotenv.Assignment) bool { return x.Name == name }) {
			faults = append(faults, dsv.Fault{Line: st.Line, Code: dsv.CodeInvalid, Detail: "has the value itself in enc(), where it would stay readable: enc() takes a name, like enc(PASSWORD)"})
		}
	}
	if len(faults) > 0 {
		return dotenv.Refusal(e.name, faults)
	}
	if total > dsv.MaxBatchBytes {
		return dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, e.name+" stores more than 4 MiB: split it, or store its values with dsvctl secret import")
	}
	return nil
}

var beforeComment = regexp.MustCompile(`(?m)=(?:enc|secret)\(([\w.-]+)\)[ \t]+#`)

// tellCutOff names the values before a comment in a template that no file keeps.
func (a *app) tellCutOff(template []byte) {
	for _, m := range beforeComment.FindAllSubmatch(template, -1) {
		a.note("note: the value of %s ends before its #, and the rest is not stored: in quotes it would be", m[1])
	}
}
