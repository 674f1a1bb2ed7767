package envfile

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Secrets is what Env needs of a Coordinator.
type Secrets interface {
	Read(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, asked []coordinator.Question, how dsv.Consistency) ([]coordinator.Answer, error)
	Turn(ctx context.Context, s *coordinator.Session) (end func(), _ error)
	Answered(s *coordinator.Session, ns dsv.Namespace, key string) (meta.TxState, error)
	Write(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, op dsv.Op, m coordinator.Meta) (dsv.Written, error)
	Batch(ctx context.Context, s *coordinator.Session, ns dsv.Namespace, ops []dsv.Op, m coordinator.Meta) (dsv.BatchResult, error)
}

const (
	envTries  = 8        // a file is read again if its secrets change before it is stored
	maxSteps  = 24 << 20 // of dotenv.Meter, to read a file and again to render it
	stepBytes = 4        // of memory, that a step counts as
)

// envRun is one try of a .env file.
type envRun struct {
	dsv.EnvRequest
	s    *coordinator.Session
	ns   dsv.Namespace
	refs []dotenv.Ref // each with its namespace
	held *int         // see metered
	plan dotenv.Plan

	found  map[string]coordinator.Answer // by Ref.ID
	known  map[string]dsv.Secret         // the same, with what the file stores
	stores map[string]string             // the state of each enc()
	ops    []dsv.Op
	checks []*metapb.Check
	out    dsv.Env
}

// Process stores the enc()s of a .env file in ns and reads its secret()s, all or none. It reads each namespace as
// of one point. What it has read in ns is a precondition of the write, so all of that is one point in the order.
// An enc() whose secret has the value already is done: a request can be repeated. The caller wipes the values.
func Process(ctx context.Context, v Secrets, s *coordinator.Session, ns dsv.Namespace, q dsv.EnvRequest, m coordinator.Meta) (dsv.Env, error) {
	values := map[string]dsv.Secret{}
	for _, op := range q.Values {
		values[op.Key.String()] = op.Value
	}
	var refs []dotenv.Ref
	var plan dotenv.Plan
	var faults []dsv.Fault
	err := metered(ctx, v, s, new(int), func(meter dotenv.Meter) error {
		file, bad := meter.Parse(q.Text)
		if len(bad) > 0 {
			return refusal(bad)
		}
		refs = file.References()
		plan, faults = file.Template(values, false)
		return cmp.Or(m.Check(), file.CheckLimits())
	})
	defer plan.Wipe()
	if err != nil {
		return dsv.Env{}, err
	}
	if !q.DryRun {
		for _, r := range plan.Missing {
			faults = append(faults, dsv.Fault{Line: r.Line, Name: r.String(), Code: dsv.CodeInvalid, Detail: `has no plaintext: give it in "values"`})
		}
	}
	if len(faults) > 0 {
		return dsv.Env{}, refusal(faults)
	}
	if most := cmp.Or(s.MaxValue, dsv.MaxValue); slices.ContainsFunc(plan.Stores, func(st dotenv.Store) bool { return st.Value.Len() > most }) {
		return dsv.Env{}, dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, fmt.Sprintf("text has an enc() whose value is larger than %d bytes", most))
	}
	if len(plan.Stores) > 0 && (!q.At.IsZero() || cmp.Or(q.Consistency, dsv.Strict) != dsv.Strict) {
		return dsv.Env{}, dsv.Invalid("text", "has enc(), which goes with neither at nor consistency")
	}
	for i, r := range refs {
		refs[i] = r.In(ns, q.At)
	}
	for try, held := 1, 0; ; try++ {
		e := &envRun{EnvRequest: q, s: s, ns: ns, refs: refs, held: &held, plan: plan, found: map[string]coordinator.Answer{}, known: map[string]dsv.Secret{}, stores: map[string]string{}}
		err := e.run(ctx, v, m)
		if err == nil && q.Answer == dsv.AnswerValues {
			e.giveValues()
		}
		for _, a := range e.found {
			a.Value.Wipe()
		}
		if !errors.Is(err, errMoved) && err != errDone || try == envTries { // errDone too: it may have been done just after the reads
			return e.out, err
		}
	}
}

var errMoved = dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch, "others keep changing the secrets of this file; nothing was stored: try again")

var errDone = dsv.E(dsv.KindUnprocessable, dsv.CodeIdempotencyReuse, "a request under this Idempotency-Key has taken effect already, and the secrets are not as this one says; nothing more was stored")

var errTooMuch = dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, "the file has too many lines, variables, references or bytes of values for a node: split it, or use dsvctl env render")

// metered does work on a file in the caller's turn. It ends the work with the request, after maxSteps, or when the
// caller's share of memory is used up. held is for how many steps the request holds memory already.
func metered(ctx context.Context, v Secrets, s *coordinator.Session, held *int, work func(dotenv.Meter) error) error {
	end, err := v.Turn(ctx, s)
	if err != nil {
		return err
	}
	defer end()
	steps := 0
	return dotenv.Metered(work, func(more int) error {
		switch steps += more; {
		case steps > maxSteps:
			return errTooMuch
		case ctx.Err() != nil:
			return coordinator.ErrLate
		}
		more = max(0, steps-*held)
		*held += more
		return s.Reserve(stepBytes * more)
	})
}

// refusal is the error for the faults of a file.
func refusal(faults []dsv.Fault) error {
	e := dotenv.Refusal("text", faults[:min(len(faults), meta.MaxChecks)])
	if e.Kind == dsv.KindInvalid { // the request is well-formed, the file is not
		e.Kind, e.Code = dsv.KindUnprocessable, dsv.CodeUnprocessable
	}
	return e
}

func (e *envRun) run(ctx context.Context, v Secrets, m coordinator.Meta) error {
	if err := e.read(ctx, v); err != nil {
		return err
	}
	e.judge()
	if len(e.out.Faults) == 0 && len(e.plan.Missing) == 0 && cmp.Or(e.Answer, dsv.AnswerRendered) == dsv.AnswerRendered {
		if err := metered(ctx, v, e.s, e.held, e.render); err != nil {
			return err
		}
	}
	done, err := e.nextKey(v, &m) // after the reads, which have brought this node up to date
	switch {
	case e.DryRun || err != nil:
		return err
	case done && len(e.ops)+len(e.out.Faults) == 0:
		return nil
	case done && e.s.Caller.AllowNamespace(auth.Read, e.ns) == nil: // else the operations are the same as then
		return errDone
	case len(e.out.Faults) > 0:
		return refusal(e.out.Faults)
	case len(e.ops)+len(e.plan.Stores) == 0:
		return nil
	case len(e.ops) == 0:
		return e.keep(ctx, v, m)
	}
	m.Checks = e.checks
	written, err := v.Batch(ctx, e.s, e.ns, e.ops, m)
	if err != nil {
		return e.refused(err)
	}
	for i, r := range e.refs {
		if n := slices.IndexFunc(e.ops, func(op dsv.Op) bool { return e.id(op.Key) == r.ID() }); n >= 0 {
			e.out.References[i].Version = written.Written[n].Version
		}
	}
	return nil
}

// keep ends a file whose enc()s change nothing. Holders that lie could hide a write, so the log has to bear them out.
// An update that changes nothing then uses the idempotency key up, so that a repetition undoes no later change.
func (e *envRun) keep(ctx context.Context, v Secrets, m coordinator.Meta) error {
	now, err := v.Read(ctx, e.s, e.ns, lists.Map(e.plan.Stores, func(st dotenv.Store) coordinator.Question { return coordinator.Question{Key: st.Key} }), dsv.Index)
	if !slices.EqualFunc(now, e.plan.Stores, func(a coordinator.Answer, st dotenv.Store) bool {
		return a.Err == nil && a.Version == e.found[e.id(st.Key)].Version
	}) {
		return cmp.Or[error](err, errMoved)
	}
	if m.IdempotencyKey == "" || e.s.Caller.AllowNamespace(auth.Update, e.ns) != nil {
		return nil
	}
	st := e.plan.Stores[0]
	w, err := v.Write(ctx, e.s, e.ns, dsv.Op{Kind: dsv.OpUpdate, Key: st.Key, Value: st.Value, IfVersion: &now[0].Version}, m)
	if i := slices.IndexFunc(e.refs, func(r dotenv.Ref) bool { return r.ID() == e.id(st.Key) }); i >= 0 && err == nil {
		e.out.References[i].Version = w.Version // it is a new one if the values could not be compared
	}
	return e.refused(err)
}

// nextKey gives m the idempotency key of this try. The log keeps a refusal under its key, so each try has one of
// its own: the first that was not refused. done tells that it has taken effect.
func (e *envRun) nextKey(v Secrets, m *coordinator.Meta) (done bool, err error) {
	state, most := meta.TxRejected, 512*envTries
	if e.s.Caller.AllowNamespace(auth.Read, e.ns) != nil { // it has one try, whose refusal is its answer
		most = 1
	}
	for try, key := 1, m.IdempotencyKey; key != "" && state == meta.TxRejected && err == nil && try <= most; try++ {
		m.IdempotencyKey = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, try, " ", key)))
		state, err = v.Answered(e.s, e.ns, m.IdempotencyKey)
	}
	return state == meta.TxCommitted, err
}

// refused explains why the log has not taken the write.
func (e *envRun) refused(err error) error {
	code := dsv.CodeOf(err)
	switch reads := e.s.Caller.AllowNamespace(auth.Read, e.ns) == nil; {
	case reads && code == dsv.CodeIdempotencyReuse: // the same request was under way at another node
		return errMoved
	case code != dsv.CodeExists && code != dsv.CodeNotFound && code != dsv.CodeVersionMismatch:
		return err
	case reads: // the next try sees what has changed
		return errMoved
	}
	key := e.ops[max(dsv.AsError(err).Index, 1)-1].Key
	i := slices.IndexFunc(e.refs, func(r dotenv.Ref) bool { return r.Kind != dotenv.Secret && r.Key == key })
	return refusal([]dsv.Fault{e.fault(e.refs[i], code)})
}

func (e *envRun) id(key dsv.Key) string { return dotenv.Ref{NS: e.ns, Key: key}.ID() }

// read looks up all that the file names, and what its enc()s would replace.
func (e *envRun) read(ctx context.Context, v Secrets) error {
	for _, st := range e.plan.Stores {
		e.known[e.id(st.Key)] = st.Value
	}
	asked := map[dsv.Namespace][]coordinator.Question{}
	for _, r := range e.refs {
		_, stored := e.known[r.ID()]
		if _, twice := e.found[r.ID()]; !twice && e.s.Caller.Allow(auth.Read, r.NS, r.Key) == nil {
			asked[r.NS] = append(asked[r.NS], coordinator.Question{Key: r.Key, Version: r.Version, At: r.At, Value: stored || e.Answer != dsv.AnswerNothing})
		}
		e.found[r.ID()] = coordinator.Answer{Err: auth.ErrDenied}
	}
	for ns, list := range asked {
		answers, err := v.Read(ctx, e.s, ns, list, e.Consistency)
		if err != nil && errors.Is(err, context.DeadlineExceeded) && dsv.KindOf(err) == dsv.KindInternal {
			err = coordinator.ErrLate // the API would take it for a write that is open
		}
		if err != nil {
			return dsv.AtIndex(err, 0)
		}
		for i, q := range list {
			id := dotenv.Ref{NS: ns, Key: q.Key, Version: q.Version, At: q.At}.ID()
			e.found[id] = answers[i]
			if _, stored := e.known[id]; !stored && answers[i].Err == nil {
				e.known[id] = answers[i].Value
			}
			if ns == e.ns && q.Version == 0 && q.At.IsZero() {
				e.checks = append(e.checks, &metapb.Check{Key: q.Key.String(), Version: answers[i].Version})
			}
		}
	}
	return nil
}

// judge finds the state of each reference, and what is to be written.
func (e *envRun) judge() {
	e.out.Template = string(e.plan.Template)
	for _, r := range e.refs {
		if r.Kind != dotenv.Secret && e.stores[r.ID()] == "" {
			e.stores[r.ID()] = e.judgeStore(r)
		}
	}
	for _, r := range e.refs {
		a, state := e.found[r.ID()], dsv.RefFound
		switch {
		case r.Kind != dotenv.Secret:
			state = e.stores[r.ID()]
		case a.Err == nil || e.stores[r.ID()] != "":
		case r.HasDefault && dsv.CodeOf(a.Err) == dsv.CodeNotFound:
			state = dsv.RefDefault
		default:
			state = string(dsv.CodeOf(a.Err))
		}
		e.out.References = append(e.out.References, dsv.Reference{Line: r.Line, Reference: r.String(), State: state, Version: a.Version, NotFinal: a.NotFinal})
		if f := e.fault(r, dsv.Code(state)); f.Detail != "" {
			e.out.Faults = append(e.out.Faults, f)
		}
	}
}

// judgeStore returns the state of an enc(), and adds the operation that it needs.
func (e *envRun) judgeStore(r dotenv.Ref) string {
	old := e.found[r.ID()]
	value, given := e.known[r.ID()]
	given = given && !slices.ContainsFunc(e.plan.Missing, func(m dotenv.Ref) bool { return m.Key == r.Key })
	op, state := dsv.Op{Kind: dsv.OpCreate, Key: r.Key, Value: value}, dsv.RefNew
	if i := slices.IndexFunc(e.Values, func(v dsv.Op) bool { return v.Key == r.Key }); i >= 0 {
		op.IfVersion = e.Values[i].IfVersion
	}
	switch {
	case old.Err == nil && given && old.Value.Equal(value):
		return dsv.RefSame
	case old.Err == auth.ErrDenied && e.Update:
		op.Kind, state = dsv.OpPut, dsv.RefChanged
	case old.Err != auth.ErrDenied && op.IfVersion != nil && *op.IfVersion != old.Version:
		return string(dsv.CodeVersionMismatch)
	case old.Err == nil && !e.Update:
		return string(dsv.CodeExists)
	case old.Err == nil:
		op.Kind, state = dsv.OpUpdate, dsv.RefChanged
	}
	if e.s.Caller.Allow(coordinator.VerbsOf(op.Kind), e.ns, r.Key) != nil {
		return string(dsv.CodeDenied)
	}
	e.ops = append(e.ops, op)
	return state
}

// fault explains the state of a reference. Its Detail is empty if that is no fault.
func (e *envRun) fault(r dotenv.Ref, code dsv.Code) dsv.Fault {
	f := dsv.Fault{Line: r.Line, Name: r.String(), Code: code}
	switch code {
	case dsv.CodeNotFound:
		if f.Detail = "does not exist in " + r.NS.String(); !r.At.IsZero() {
			f.Detail += " at " + r.At.Format(time.RFC3339)
		}
	case dsv.CodeDestroyed:
		f.Detail = "was destroyed"
	case dsv.CodeExists:
		f.Detail = "exists already in " + r.NS.String()
	case dsv.CodeVersionMismatch:
		f.Detail = "was changed or deleted by somebody else meanwhile"
	case dsv.CodeDenied:
		f.Detail = "may not be stored in " + r.NS.String() + " by this caller"
		if r.Kind == dotenv.Secret {
			f.Detail = "may not be read in " + r.NS.String() + " by this caller"
		}
	}
	return f
}

func (e *envRun) render(meter dotenv.Meter) error {
	to, err := dotenv.ParseDialect(cmp.Or(e.Dialect, "smart"))
	if err != nil {
		return err
	}
	text, faults := dotenv.RenderTemplate(e.plan.Template, dotenv.Lookup(e.ns, e.At, e.known), to, meter)
	defer clear(text)
	if !utf8.Valid(text) {
		faults = []dsv.Fault{{Code: dsv.CodeUnprocessable, Detail: "a value is no text in UTF-8: use the filter b64, or ask for answer=values"}}
	}
	e.out.Rendered, e.out.Faults = string(text), faults[:min(len(faults), meta.MaxChecks)]
	return nil
}

// giveValues moves each value that was read for a secret() into the answer.
func (e *envRun) giveValues() {
	for i, r := range e.refs {
		if a := e.found[r.ID()]; a.Version > 0 && e.stores[r.ID()] == "" {
			e.out.References[i].Value = a.Value
			delete(e.found, r.ID())
		}
	}
}
