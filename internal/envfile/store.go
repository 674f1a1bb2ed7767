package envfile

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/carried"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// maxDerivedKeys bounds the rejected attempts under one idempotency key, across all requests.
const maxDerivedKeys = 512 * maxAttempts

// store writes what resolve has found, or refuses the file for its faults. It must run after the reads,
// which bring the nodes up to date on the idempotency key.
func (a *attempt) store(ctx context.Context) error {
	m := a.Meta
	key, committed, err := a.nextKey(ctx)
	m.IdempotencyKey = key
	switch {
	case a.DryRun || err != nil:
		return err
	case committed && len(a.ops) == a.renewals && len(a.out.Faults) == 0:
		return nil
	case committed && a.comparesValues(): // Otherwise the operations are the same as the first time.
		return errKeyUsed
	case len(a.out.Faults) > 0:
		return refusal(a.out.Faults)
	case len(a.ops) == 0 && len(a.plan.Stores) == 0:
		return nil
	case len(a.ops) == 0:
		return a.confirmUnchanged(ctx, m)
	}
	if a.comparesValues() { // A write with preconditions cannot be replayed, and only a comparison makes a replay unnecessary.
		m.Preconditions = a.preconditions
	}
	result, err := a.secrets.Batch(ctx, a.Namespace, a.ops, m)
	if err != nil {
		return a.writeError(err)
	}
	for i, r := range a.refs {
		n := slices.IndexFunc(a.ops, func(op dsv.Op) bool { return a.id(op.Key) == r.ID() })
		if n >= 0 {
			ref, w := &a.out.References[i], result.Written[n]
			ref.Version, ref.Expires, ref.Due, ref.Replaced = w.Version, w.Expires, w.Due, w.Replaced
		}
	}
	return nil
}

// confirmUnchanged finishes a file whose enc() values are all stored already. Dishonest holders could hide a write, so
// the log has to confirm the versions. An update that changes nothing then uses up the idempotency key, so that a retry
// of the request cannot undo a later change.
func (a *attempt) confirmUnchanged(ctx context.Context, m request.Meta) error {
	questions := lists.Map(a.plan.Stores, func(st dotenv.Store) request.ReadQuery {
		return request.ReadQuery{Key: st.Key}
	})
	now, err := a.secrets.Read(ctx, a.Namespace, questions, dsv.Index)
	if err != nil {
		return err
	}
	same := func(answer request.ReadResult, st dotenv.Store) bool {
		compared := a.found[a.id(st.Key)] // After a purge or a move, another secret can have its number.
		return answer.Err == nil && answer.Version == compared.Version && answer.ValidFrom.Equal(compared.ValidFrom.Time)
	}
	if !slices.EqualFunc(now, a.plan.Stores, same) {
		return errChanged
	}
	n := slices.IndexFunc(a.plan.Stores, func(st dotenv.Store) bool { return a.can(auth.Update, st.Key) })
	if m.IdempotencyKey == "" || n < 0 {
		return nil
	}
	first := a.plan.Stores[n]
	update := dsv.Op{Kind: dsv.OpUpdate, Key: first.Key, Value: first.Value, IfVersion: &now[n].Version}
	update = carried.OfFound(now[n].Found).Apply(update)
	m.KeepSame = true
	update.IfUnchangedSince = now[n].Position.String()
	written, err := a.secrets.Write(ctx, a.Namespace, update, m)
	if err != nil {
		return a.writeError(err)
	}
	i := slices.IndexFunc(a.refs, func(r dotenv.Ref) bool { return r.ID() == a.id(first.Key) })
	if i >= 0 {
		a.out.References[i].Version = written.Version // It is a new version if the values could not be compared.
	}
	return nil
}

// nextKey returns the idempotency key for this attempt, and whether a write under it has taken effect. The log
// remembers a rejection under its key. So a series of keys is derived from the request's key, and an attempt uses the
// first that was not rejected. A request without a key gets "".
func (a *attempt) nextKey(ctx context.Context) (key string, committed bool, err error) {
	if a.Meta.IdempotencyKey == "" {
		return "", false, nil
	}
	last := maxDerivedKeys
	if !a.comparesValues() { // Such a caller has one attempt, and its rejection is the answer.
		last = 1
	}
	for n := 1; ; n++ {
		key = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, n, " ", a.Meta.IdempotencyKey)))
		state, err := a.secrets.Answered(ctx, a.Namespace, key)
		if err != nil || state != request.KeyRejected || n == last {
			return key, state == request.KeyCommitted, err
		}
	}
}

// writeError translates the error of a write: to errChanged if another attempt can help, or else to the
// fault of the enc() that the log has rejected.
func (a *attempt) writeError(err error) error {
	code := dsv.CodeOf(err)
	conflict := code == dsv.CodeExists || code == dsv.CodeNotFound || code == dsv.CodeExpired || code == dsv.CodeVersionMismatch
	concurrent := code == dsv.CodeIdempotencyReuse // The same request was in progress at another node.
	if (conflict || concurrent) && a.comparesValues() {
		return errChanged // The next attempt reads what has changed.
	}
	if !conflict {
		return err
	}
	key := a.ops[max(dsv.AsError(err).Index, 1)-1].Key
	i := slices.IndexFunc(a.refs, func(r dotenv.Ref) bool { return r.Kind != dotenv.Secret && r.Key == key })
	fault, _ := a.explain(a.refs[i], code)
	return refusal([]dsv.Fault{fault})
}

// can reports whether the caller has a verb on a key of the request's namespace.
func (f *file) can(verb auth.Verb, key dsv.Key) bool {
	return f.caller.Can(verb, dsv.Path{NS: f.Namespace, Key: key})
}

// comparesValues reports whether the enc() values are compared with what is stored. That needs the verb read
// on all of their keys: if only some were compared, a repeated request would have other operations than the
// first, and be refused.
func (f *file) comparesValues() bool {
	return !slices.ContainsFunc(f.plan.Stores, func(st dotenv.Store) bool { return !f.can(auth.Read, st.Key) })
}
