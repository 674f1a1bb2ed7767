package transfer

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/output"
)

func faultOf(p dsv.Path, code dsv.Code, format string, args ...any) *dsv.Fault {
	return &dsv.Fault{Name: p.String(), Code: code, Detail: fmt.Sprintf(format, args...)}
}

// collectFaults is like forEach, but continues after an item has a fault, and returns all faults.
func collectFaults[T any](
	ctx context.Context, note output.NoteFunc, verb string, items []T, do func(context.Context, T) (*dsv.Fault, error),
) ([]dsv.Fault, error) {
	found := make([]*dsv.Fault, len(items))
	err := forEach(ctx, note, verb, len(items), func(ctx context.Context, i int) (err error) {
		found[i], err = do(ctx, items[i])
		return err
	})
	return presentFaults(found), err
}

func presentFaults(found []*dsv.Fault) (faults []dsv.Fault) {
	for _, fault := range found {
		if fault != nil {
			faults = append(faults, *fault)
		}
	}
	return faults
}

// refusal returns the error for one or more faults. The first fault determines the error's kind.
func refusal(faults []dsv.Fault, outcome string) error {
	err := &dsv.Error{Kind: dsv.KindConflict, Code: faults[0].Code, Faults: faults, Detail: outcome}
	switch err.Code {
	case dsv.CodeDenied, dsv.CodeProtected, dsv.CodeUnprotected, dsv.CodeLocked:
		err.Kind = dsv.KindDenied
	case dsv.CodeNotFound:
		err.Kind = dsv.KindNotFound
	}
	return err
}

// requireVerbs returns a fault unless the caller has all the verbs on a secret.
func requireVerbs(me *auth.Caller, verbs auth.Verb, p dsv.Path) *dsv.Fault {
	if me.Allow(verbs, p.NS, p.Key) == nil {
		return nil
	}
	return faultOf(p, dsv.CodeDenied, "needs a token with %s", verbs)
}

// requireListAll returns an error if the caller's rules may hide secrets from a list.
// A command would skip those secrets without knowing it.
func requireListAll(me *auth.Caller, ns dsv.Namespace, below bool) error {
	denied := me.AllowNamespace(auth.List, ns)
	if below {
		denied = me.AllowTree(auth.List, auth.PrefixOf(ns))
	}
	if denied == nil {
		return nil
	}
	return dsv.E(dsv.KindDenied, dsv.CodeDenied,
		"this token may not list all of "+ns.String()+", so secrets could be missed: name a part that it may list, or single secrets")
}
