package envfile

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// MaxText bounds the bytes of a file.
const MaxText = dotenv.MaxText

// maxFaults bounds the faults in one answer. Each reference of the largest file can have one.
const maxFaults = dotenv.MaxEnc + dotenv.MaxSecret

// file is what all attempts of one request share.
type file struct {
	Request
	secrets Secrets
	caller  Caller

	refs        []dotenv.Ref // each with its namespace
	plan        dotenv.Plan  // holds the enc() values, so it must be wiped
	renderSteps int          // for which memory is reserved already; see metered
}

// parse sets refs and plan, and refuses what is wrong whatever the secrets are. The plan must be wiped even
// after an error.
func (f *file) parse(ctx context.Context) error {
	if err := f.checkForm(); err != nil {
		return err
	}
	values := map[string]dsv.Secret{}
	for _, op := range f.Values {
		if err := request.CheckEnvOptions(op); err != nil {
			return err
		}
		values[op.Key.String()] = op.Value
	}
	var faults []dsv.Fault
	err := f.metered(ctx, new(int), func(meter dotenv.Meter) error {
		parsed, syntax := meter.Parse(f.Text)
		if len(syntax) > 0 {
			return refusal(syntax)
		}
		f.refs = parsed.References()
		f.plan, faults = parsed.Template(values, false)
		faults = append(faults, f.loaderFaults(parsed)...)
		return cmp.Or(f.Meta.Validate(), parsed.CheckLimits())
	})
	if err != nil {
		return err
	}
	if !f.DryRun {
		for _, r := range f.plan.Missing {
			faults = append(faults, faultOf(r, dsv.CodeInvalid, `has no plaintext: give it in "values"`))
		}
	}
	for _, r := range f.refs {
		if r.Back > 0 && f.storesKey(r.In(f.Namespace, f.At)) {
			faults = append(faults, faultOf(r, dsv.CodeInvalid, "asks for an earlier version of a secret that this file stores: store that first"))
		}
	}
	if len(faults) > 0 {
		return refusal(faults)
	}
	for i, r := range f.refs {
		f.refs[i] = r.In(f.Namespace, f.At)
	}
	return f.checkStores()
}

// checkForm refuses a request that is not worth parsing.
func (f *file) checkForm() error {
	switch {
	case !slices.Contains([]string{"", dsv.AnswerRendered, dsv.AnswerValues, dsv.AnswerNothing}, f.Answer):
		return dsv.Invalid("answer", "must be rendered, values or nothing")
	case len(f.Text) > MaxText:
		return textTooLarge(MaxText, "bytes")
	case !utf8.Valid(f.Text):
		return dsv.Invalid("text", "is not UTF-8")
	case bytes.Count(f.Text, []byte("\n")) > dotenv.MaxLines:
		return textTooLarge(dotenv.MaxLines, "lines")
	}
	return nil
}

func textTooLarge(limit int, unit string) error {
	return &dsv.Error{Kind: dsv.KindTooLarge, Code: dsv.CodeTooLarge, Field: "text", Detail: fmt.Sprintf("is larger than %d %s", limit, unit)}
}

// paths returns each secret that the file names, once.
// It returns none if the file only reads, since the caller's rights then do not affect how it is processed.
func (f *file) paths() (all []dsv.Path) {
	if !slices.ContainsFunc(f.refs, func(r dotenv.Ref) bool { return r.Kind != dotenv.Secret }) {
		return nil
	}
	seen := map[dsv.Path]bool{}
	for _, r := range f.refs {
		if p := (dsv.Path{NS: r.NS, Key: r.Key}); !seen[p] {
			seen[p] = true
			all = append(all, p)
		}
	}
	return all
}

// storesKey reports whether the file has an enc() for the secret of r.
func (f *file) storesKey(r dotenv.Ref) bool {
	return r.NS == f.Namespace && slices.ContainsFunc(f.plan.Stores, func(st dotenv.Store) bool { return st.Key == r.Key })
}

// checkStores refuses enc() values that are too large, or that come with options for reading old state.
func (f *file) checkStores() error {
	maxValue := cmp.Or(f.MaxValue, dsv.MaxValue)
	for _, st := range f.plan.Stores {
		if st.Value.Len() > maxValue {
			detail := fmt.Sprintf("text has an enc() whose value is larger than %d bytes", maxValue)
			return dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, detail)
		}
	}
	readsNewest := f.At.IsZero() && cmp.Or(f.Consistency, dsv.Strict) == dsv.Strict
	if len(f.plan.Stores) > 0 && !readsNewest {
		return dsv.Invalid("text", `has enc(), which cannot be combined with "at" or "consistency"`)
	}
	return nil
}

// id returns the [dotenv.Ref.ID] of the latest version of a key in the request's namespace.
func (f *file) id(key dsv.Key) string { return dotenv.Ref{NS: f.Namespace, Key: key}.ID() }

func faultOf(r dotenv.Ref, code dsv.Code, detail string) dsv.Fault {
	return dsv.Fault{Line: r.Line, Name: r.String(), Code: code, Detail: detail}
}

// refusal returns the error for the faults of a file.
func refusal(faults []dsv.Fault) error {
	e := dotenv.Refusal("text", faults[:min(len(faults), maxFaults)])
	if e.Kind == dsv.KindInvalid { // The request is well-formed, but the file is not.
		e.Kind = dsv.KindUnprocessable
		e.Code = dsv.CodeUnprocessable
	}
	return e
}
