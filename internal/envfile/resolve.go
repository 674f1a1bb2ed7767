package envfile

import (
	"cmp"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// resolve finds the state of each reference, the faults, and the operations to write.
func (a *attempt) resolve() {
	a.out.Template = string(a.plan.Template)
	for _, r := range a.refs {
		if r.Kind != dotenv.Secret && !a.hasEnc(r.ID()) {
			a.stores[r.ID()] = a.resolveEnc(r)
		}
	}
	for _, r := range a.refs {
		answer := a.found[r.ID()]
		state := a.stateOf(r)
		var expires, due dsv.Time
		if state == dsv.RefFound && !a.hasEnc(r.ID()) {
			expires, due = answer.Expires, answer.Due
		}
		absence := cmp.Or(dsv.AsError(answer.Err), new(dsv.Error))
		a.out.References = append(a.out.References, dsv.Reference{
			Line:      r.Line,
			Reference: r.String(),
			State:     state,
			Version:   answer.Version,
			NotFinal:  answer.NotFinal,
			Expires:   expires,
			Due:       due,
			Gone:      absence.Gone,
			MovedTo:   absence.MovedTo,
		})
		if fault, ok := a.explain(r, dsv.Code(state)); ok {
			a.out.Faults = append(a.out.Faults, fault)
		}
	}
	if a.Answer != dsv.AnswerNothing {
		a.out.Faults = append(a.out.Faults, dotenv.SelectFields(a.refs, a.Namespace, a.At, a.values)...)
	}
}

// stateOf returns the state of a reference: one of the dsv.Ref constants, or the code of a fault.
func (a *attempt) stateOf(r dotenv.Ref) string {
	err := a.found[r.ID()].Err
	switch fault, isBlocked := a.blockedBy(r); {
	case isBlocked:
		return string(fault.Code)
	case r.Kind != dotenv.Secret:
		return a.stores[r.ID()]
	case err == nil || a.hasEnc(r.ID()):
		return dsv.RefFound
	case r.HasDefault && dsv.CodeOf(err) == dsv.CodeNotFound:
		return dsv.RefDefault
	case r.HasDefault && r.Back > 0 && dsv.CodeOf(err) == dsv.CodeDestroyed, // That is how a rotation retires its previous value.
		r.HasDefault && r.Back > 0 && dsv.CodeOf(err) == dsv.CodeDeleted,
		r.HasDefault && err == errEarlierExpired:
		return dsv.RefDefault
	}
	return string(dsv.CodeOf(err))
}

// resolveEnc returns the state of an enc(), and adds the operation that it needs.
func (a *attempt) resolveEnc(r dotenv.Ref) string {
	old := a.found[r.ID()]
	exists := old.Err == nil
	unreadable := old.Err == auth.ErrDenied
	value, known := a.values[r.ID()]
	missing := slices.ContainsFunc(a.plan.Missing, func(m dotenv.Ref) bool { return m.Key == r.Key })
	given := a.givenOp(r.Key)
	sameValue := exists && known && !missing && old.Value.Equal(value)
	if getsOptions := a.Update && lacksOptions(old.Found, given); sameValue && !getsOptions {
		a.renew(r.Key, old, given.Expires)
		return dsv.RefSame
	}

	op := given // It has only the options that parse has let through.
	op.Kind = dsv.OpCreate
	op.Key = r.Key
	op.Value = value
	op.Force = exists && !sameValue                            // The write need not read the value again to compare it.
	op.JSON = given.JSON || old.JSON && dotenv.IsObject(value) // Vault's clients go on seeing its fields.
	switch {
	case unreadable && a.Update:
		op.Kind = dsv.OpPut
	case !unreadable && op.IfVersion != nil && *op.IfVersion != old.Version:
		return string(dsv.CodeVersionMismatch)
	case exists && !a.Update:
		return string(dsv.CodeExists)
	case exists:
		op.Kind = dsv.OpUpdate
	}
	if !a.authorize(request.VerbsOf(op.Kind), dsv.Path{NS: a.Namespace, Key: r.Key}) {
		return string(dsv.CodeDenied)
	}
	a.ops = append(a.ops, op)
	if op.Kind == dsv.OpCreate {
		return dsv.RefNew
	}
	return dsv.RefChanged
}

// renew adds an update with the value that a secret has already, if such an update would change the dates of its
// version. Below format.Renew it adds none, since that would make a version.
func (a *attempt) renew(key dsv.Key, old request.ReadResult, expires dsv.Time) {
	if !a.Update || !format.Level(old.Level).Has(format.Renew) || !a.comparesValues() || !a.can(auth.Update, key) {
		return
	}
	lacksDue := old.Due.IsZero() && !request.CertificateExpiry(old.Value).IsZero()
	if old.TTLSeconds > 0 || expires.UnixMicro() > old.Expires.UnixMicro() || lacksDue {
		a.ops = append(a.ops, dsv.Op{Kind: dsv.OpUpdate, Key: key, Value: old.Value, IfVersion: &old.Version, JSON: old.JSON, Expires: expires})
		a.renewals++
	}
}

// lacksOptions reports whether a version lacks the mark or due date that comes with a value, or outlives its expiry.
func lacksOptions(old dsv.Found, given dsv.Op) bool {
	outlives := !given.Expires.IsZero() && (old.Expires.IsZero() || old.Expires.After(given.Expires.Time))
	otherDue := !given.Due.IsZero() && given.Due.UnixMicro() != old.Due.UnixMicro()
	return given.JSON && !old.JSON || outlives || otherDue
}

// givenOp returns the value and options that the request has for a key outside the file's text, or the zero Op.
func (f *file) givenOp(key dsv.Key) dsv.Op {
	for _, op := range f.Values {
		if op.Key == key {
			return op
		}
	}
	return dsv.Op{}
}

// explain returns the fault that a code means for a reference, and false if the code is no fault.
func (a *attempt) explain(r dotenv.Ref, code dsv.Code) (dsv.Fault, bool) {
	if fault, isBlocked := a.blockedBy(r); isBlocked {
		return faultOf(r, code, "is blocked: "+fault.Name+" "+fault.Detail), true
	}
	var detail string
	switch code {
	case dsv.CodeNotFound:
		detail = "does not exist in " + r.NS.String()
		if !r.At.IsZero() {
			detail += " at " + r.At.Format(time.RFC3339)
		}
		if e := dsv.AsError(a.found[r.ID()].Err); e != nil && e.Gone != "" {
			detail += ": it " + e.Gone.Phrase(e.MovedTo)
		} else if r.Back > 0 {
			detail += `: until there is such a version, write | default ""`
		}
	case dsv.CodeDestroyed:
		detail = "was destroyed"
	case dsv.CodeExpired:
		detail = "has expired in " + r.NS.String()
	case dsv.CodeDeleted:
		detail = "was deleted"
	case dsv.CodeExists:
		detail = "exists already in " + r.NS.String()
	case dsv.CodeVersionMismatch:
		detail = "was changed or deleted by somebody else meanwhile"
	case dsv.CodeDenied:
		verb := "stored"
		if r.Kind == dotenv.Secret {
			verb = "read"
		}
		detail = "may not be " + verb + " in " + r.NS.String() + " by " + a.caller.String()
	default:
		return dsv.Fault{}, false
	}
	return faultOf(r, code, detail), true
}
