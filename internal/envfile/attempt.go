package envfile

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// attempt is one pass over a file, from its reads to its write. The keys of its maps are reference IDs.
type attempt struct {
	*file

	refs    []dotenv.Ref             // those of the file, each with the layer that it is read from
	layers  map[sought]dsv.Namespace // of the keys that the request's namespace inherits
	blocked map[sought]dsv.Fault     // the keys that its layers must not give

	found  map[string]request.ReadResult // what the reads returned
	values map[string]dsv.Secret         // to render with: what the file stores, or else what was read
	stores map[string]string             // the state of each enc(), as in dsv.Reference

	ops           []dsv.Op
	renewals      int // how many of ops only renew a version that counts as unchanged
	preconditions []request.Precondition
	out           dsv.Env
	refused       error // of the whole file; see authorize
}

// try makes one attempt. It wipes the values that were read, except those that it returns.
func (f *file) try(ctx context.Context) (dsv.Env, error) {
	a := &attempt{
		file:    f,
		refs:    f.refs,
		layers:  map[sought]dsv.Namespace{},
		blocked: map[sought]dsv.Fault{},
		found:   map[string]request.ReadResult{},
		values:  map[string]dsv.Secret{},
		stores:  map[string]string{},
	}
	err := a.run(ctx)
	if err == nil && f.Answer == dsv.AnswerValues {
		a.returnValues()
	}
	for _, answer := range a.found {
		answer.Value.Wipe()
	}
	for _, r := range a.refs {
		if r.Field != "" {
			a.values[r.ValueID()].Wipe()
		}
	}
	return a.out, err
}

func (a *attempt) run(ctx context.Context) error {
	if err := a.read(ctx); err != nil {
		return err
	}
	if err := a.readInherited(ctx); err != nil {
		return err
	}
	a.resolve()
	if a.refused != nil {
		return a.refused
	}
	if err := a.render(ctx); err != nil {
		return err
	}
	return a.store(ctx)
}

// authorize reports whether the caller has verbs on a secret. It keeps a refusal that more rights would not fix, such
// as that of a protected prefix, so that the caller learns its reason.
func (a *attempt) authorize(verbs auth.Verb, p dsv.Path) bool {
	err := a.caller.Authorize(verbs, p)
	if a.refused == nil && dsv.CodeOf(err) != dsv.CodeDenied {
		a.refused = err
	}
	return err == nil
}

// hasEnc reports whether the file has an enc() for a reference ID. It is valid once resolve has seen the enc().
func (a *attempt) hasEnc(id string) bool {
	_, ok := a.stores[id]
	return ok
}
