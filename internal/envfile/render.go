package envfile

import (
	"cmp"
	"context"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// render fills the template with the values, if the request asks for that and all values are known.
// It runs before the write, so that a file which cannot be rendered stores nothing.
func (a *attempt) render(ctx context.Context) error {
	complete := len(a.out.Faults) == 0 && len(a.plan.Missing) == 0
	if !a.wantsRendered() || !complete {
		return nil
	}
	if a.out.Faults = a.wrappedFaults(); len(a.out.Faults) > 0 {
		return nil
	}
	return a.metered(ctx, &a.renderSteps, func(meter dotenv.Meter) error {
		dialect, err := dotenv.ParseDialect(cmp.Or(a.Dialect, "smart"))
		if err != nil {
			return err
		}
		inNamespace := dotenv.Lookup(a.Namespace, a.At, a.values)
		lookup := func(r dotenv.Ref) (dsv.Secret, bool) { return inNamespace(a.inLayer(r)) }
		text, faults := dotenv.RenderTemplate(a.plan.Template, lookup, dialect, meter)
		defer clear(text)
		if !utf8.Valid(text) {
			faults = []dsv.Fault{{
				Code:   dsv.CodeUnprocessable,
				Detail: "a value is not UTF-8 text: use the filter b64, or ask for answer=values",
			}}
		}
		a.out.Rendered = string(text)
		a.out.Faults = faults[:min(len(faults), maxFaults)]
		return nil
	})
}

func (f *file) wantsRendered() bool {
	return cmp.Or(f.Answer, dsv.AnswerRendered) == dsv.AnswerRendered
}

// loaderFaults returns a fault for each loader variable that the rendered file would fill from a secret.
func (f *file) loaderFaults(parsed *dotenv.File) []dsv.Fault {
	dialect, err := dotenv.ParseDialect(cmp.Or(f.Dialect, "smart"))
	if err != nil || !f.wantsRendered() || f.RendersUnsafe { // An unknown dialect is refused where it is used.
		return nil
	}
	faults := parsed.LoaderFaults(dialect, f.Allow)
	for i := range faults {
		faults[i].Detail = "can make programs run other code, or leak their token: leave it out, or name it in the parameter allow"
	}
	return faults[:min(len(faults), maxFaults)]
}

// wrappedFaults returns a fault for each secret that would be rendered as the object {"value":...}, on its first line.
func (a *attempt) wrappedFaults() (faults []dsv.Fault) {
	checked := map[string]bool{}
	for _, r := range a.refs {
		if a.RendersUnsafe || r.Field != "" || a.hasEnc(r.ID()) || checked[r.ID()] || len(faults) == maxFaults {
			continue
		}
		checked[r.ID()] = true
		if fault, isWrapped := dotenv.WrappedFault(a.found[r.ID()].Found); isWrapped {
			fault.Line = r.Line
			faults = append(faults, fault)
		}
	}
	return faults
}

// returnValues moves each value that was read for a secret() into the first reference that names it.
func (a *attempt) returnValues() {
	for i, r := range a.refs {
		answer := a.found[r.ID()]
		if answer.Version > 0 && !a.hasEnc(r.ID()) {
			a.out.References[i].Value = answer.Value
			delete(a.found, r.ID())
		}
	}
}
