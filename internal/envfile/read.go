package envfile

import (
	"context"
	"errors"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/internal/dotenv"
)

// read looks up every secret that the file refers to or would replace. A secret that the caller may not read
// is not looked up: its answer is auth.ErrDenied.
func (a *attempt) read(ctx context.Context) error {
	for _, st := range a.plan.Stores {
		a.values[a.id(st.Key)] = st.Value
	}
	questions := map[dsv.Namespace][]coordinator.Question{}
	for _, r := range a.refs {
		id := r.ID()
		if _, seen := a.found[id]; seen {
			continue
		}
		a.found[id] = coordinator.Answer{Err: auth.ErrDenied}
		_, stored := a.values[id]
		if !a.mayRead(r, stored) {
			continue
		}
		questions[r.NS] = append(questions[r.NS], coordinator.Question{
			Key:     r.Key,
			Version: r.Version,
			At:      r.At,
			Value:   stored || a.Answer != dsv.AnswerNothing,
		})
	}
	for ns, list := range questions {
		if err := a.readNamespace(ctx, ns, list); err != nil {
			return err
		}
	}
	return nil
}

// mayRead reports whether the caller may read the secret of r. A secret that the file itself stores is only
// compared, so a missing right refuses nothing there.
func (a *attempt) mayRead(r dotenv.Ref, stored bool) bool {
	access := coordinator.OnSecret(auth.Read, dsv.Path{NS: r.NS, Key: r.Key})
	if stored || r.Kind != dotenv.Secret {
		return a.session.Can(access)
	}
	return a.session.Authorize(access) == nil
}

func (a *attempt) readNamespace(ctx context.Context, ns dsv.Namespace, questions []coordinator.Question) error {
	answers, err := a.secrets.Read(ctx, a.session, ns, questions, a.Consistency)
	if errors.Is(err, context.DeadlineExceeded) && dsv.KindOf(err) == dsv.KindInternal {
		err = coordinator.ErrLate // Otherwise the API would report a write with an unknown outcome.
	}
	if err != nil {
		return dsv.AtIndex(err, 0) // The index of a question means nothing to the caller.
	}
	for i, q := range questions {
		answer := answers[i]
		id := dotenv.Ref{NS: ns, Key: q.Key, Version: q.Version, At: q.At}.ID()
		a.found[id] = answer
		if _, stored := a.values[id]; !stored && answer.Err == nil {
			a.values[id] = answer.Value
		}
		if ns == a.Namespace && q.Version == 0 && q.At.IsZero() {
			a.preconditions = append(a.preconditions, coordinator.Precondition{Key: q.Key, Version: answer.Version})
		}
	}
	return nil
}
