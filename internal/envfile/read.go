package envfile

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// read looks up every secret that the file refers to or would replace. A secret that the caller may not read
// is not looked up: its answer is auth.ErrDenied.
func (a *attempt) read(ctx context.Context) error {
	for _, st := range a.plan.Stores {
		a.values[a.id(st.Key)] = st.Value
	}
	named := map[string]bool{}
	for _, r := range a.refs {
		named[r.ID()] = true
	}
	compares := a.comparesValues()
	questions := map[dsv.Namespace][]request.ReadQuery{}
	for _, r := range a.refs {
		r.Back = 0 // readEarlier counts back from the version that is found here.
		id := r.ID()
		if _, seen := a.found[id]; seen {
			continue
		}
		a.found[id] = request.ReadResult{Err: auth.ErrDenied}
		_, stored := a.values[id]
		if stored && !compares || !a.mayRead(r, stored) {
			continue
		}
		questions[r.NS] = append(questions[r.NS], request.ReadQuery{
			Key:     r.Key,
			Version: r.Version,
			At:      r.At,
			Value:   stored || a.Answer != dsv.AnswerNothing && named[id],
		})
	}
	for ns, list := range questions {
		if err := a.readNamespace(ctx, ns, list); err != nil {
			return err
		}
	}
	return a.readEarlier(ctx)
}

// mayRead reports whether the caller may read the secret of r. A secret that the file itself stores is only
// compared, so a missing right refuses nothing there.
func (a *attempt) mayRead(r dotenv.Ref, stored bool) bool {
	path := dsv.Path{NS: r.NS, Key: r.Key}
	if stored || r.Kind != dotenv.Secret {
		return a.caller.Can(auth.Read, path)
	}
	return a.authorize(auth.Read, path)
}

func (a *attempt) readNamespace(ctx context.Context, ns dsv.Namespace, questions []request.ReadQuery) error {
	answers, err := a.query(ctx, ns, questions)
	if err != nil {
		return err
	}
	for i, q := range questions {
		answer := answers[i]
		id := dotenv.Ref{NS: ns, Key: q.Key, Version: q.Version, At: q.At}.ID()
		a.found[id] = answer
		if answer.Err == auth.ErrDenied {
			continue
		}
		if _, stored := a.values[id]; !stored && answer.Err == nil {
			a.values[id] = answer.Value
		}
		if ns == a.Namespace {
			a.out.Position = answer.Position
		}
		if ns == a.Namespace && q.Version == 0 && q.At.IsZero() {
			a.preconditions = append(a.preconditions, request.Precondition{Key: q.Key, Version: answer.Version})
		}
	}
	return nil
}

var errEarlierExpired = dsv.E(dsv.KindNotFound, dsv.CodeExpired, "the version has expired")

// readEarlier looks up the references like NAME@-1. A version never changes its value, so they belong to
// the same snapshot as the versions that they count back from.
func (a *attempt) readEarlier(ctx context.Context) error {
	questions := map[dsv.Namespace][]request.ReadQuery{}
	ids := map[dsv.Namespace][]string{}
	instants := map[string]time.Time{}
	for _, r := range a.refs {
		if _, seen := a.found[r.ID()]; seen {
			continue
		}
		current := a.found[dotenv.Ref{NS: r.NS, Key: r.Key, At: r.At}.ID()]
		a.found[r.ID()] = request.ReadResult{Err: cmp.Or(current.Err, errNoEarlier)}
		if current.Err == nil && current.Version > r.Back {
			q := request.ReadQuery{Key: r.Key, Version: current.Version - r.Back, Value: a.Answer != dsv.AnswerNothing}
			questions[r.NS] = append(questions[r.NS], q)
			ids[r.NS] = append(ids[r.NS], r.ID())
			instants[r.ID()] = cmp.Or(r.At, time.Now())
		}
	}
	for ns, list := range questions {
		answers, err := a.query(ctx, ns, list)
		if err != nil {
			return err
		}
		for i, id := range ids[ns] {
			if expires := answers[i].Expires; !expires.IsZero() && !expires.After(instants[id]) {
				// Only a caller who names its number, or a time before its expiry, gets an expired value.
				answers[i].Value.Wipe()
				answers[i] = request.ReadResult{Err: errEarlierExpired}
			}
			a.found[id] = answers[i]
			if answers[i].Err == nil {
				a.values[id] = answers[i].Value
			}
		}
	}
	return nil
}

var errNoEarlier error = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "the secret has no such earlier version")

func (a *attempt) query(ctx context.Context, ns dsv.Namespace, questions []request.ReadQuery) ([]request.ReadResult, error) {
	answers, err := a.secrets.Read(ctx, ns, questions, a.Consistency)
	if errors.Is(err, context.DeadlineExceeded) && dsv.KindOf(err) == dsv.KindInternal {
		err = request.ErrTimeout // Otherwise the API would report a write with an unknown outcome.
	}
	if err != nil {
		return nil, dsv.AtIndex(err, 0) // The index of a question means nothing to the caller.
	}
	return answers, nil
}
