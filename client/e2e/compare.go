package e2e

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/direct"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/shard"
)

// verdictOfKey returns the verdict that is stored under one of the caller's idempotency keys.
func (s *session) verdictOfKey(ctx context.Context, ns dsv.Namespace, key string) (direct.Verdict, error) {
	return agreed[direct.Verdict](ctx, s, ns, post(direct.PathKey, direct.Key{Namespace: ns.String(), IdempotencyKey: key}))
}

// keyState returns the state of one of the caller's idempotency keys.
func (s *session) keyState(ctx context.Context, ns dsv.Namespace, key string) (request.KeyState, error) {
	if key == "" {
		return request.KeyUndecided, nil
	}
	first, err := s.verdictOfKey(ctx, ns, key)
	return request.KeyStateOf(first.Status), err
}

// replay answers a repeated write from the verdict under its idempotency key, after comparing the values. As at a
// gateway, a value is not compared if the caller may not read it, or if it is gone.
func (t *transaction) replay(ctx context.Context, first direct.Verdict) error {
	pathsWithValue := lists.FilterMap(t.Ops, func(op request.Op) (dsv.Path, bool) {
		return dsv.Path{NS: t.NS, Key: op.Key}, op.Value.Reveal() != nil
	})
	mayRead, err := t.s.allowed(ctx, auth.Read, pathsWithValue)
	if err != nil {
		return notComparedError(err)
	}
	err = t.CheckReplay(first.Status, func(path dsv.Path, number uint64) (dsv.Secret, error) {
		if !mayRead(path) {
			return dsv.Secret{}, nil
		}
		queries := []direct.ReadQuery{{Key: path.Key.String(), Number: number, Shard: true}}
		got, err := t.s.fetch(ctx, t.NS, direct.Read{Queries: queries, MinPosition: new(first.Position())})
		if err == nil && dsv.CodeOf(got.results[0].Err) == dsv.CodeDeleted {
			err = got.results[0].Err
		}
		if err != nil {
			return dsv.Secret{}, notComparedError(err)
		}
		return got.results[0].Value, nil
	})
	if err != nil {
		return err
	}
	return t.succeed(first)
}

func notComparedError(cause error) error {
	return &dsv.Error{
		Kind:   dsv.KindUnknownOutcome,
		Code:   dsv.CodeOutcomeUnknown,
		Detail: "a write under this idempotency key was decided, and it is not known whether it had the same values",
		Err:    cause,
	}
}

// findUnchanged returns the current version if the write would only duplicate it, and otherwise nil. Whatever
// [request.ReadToCompare] leaves in doubt counts as different, and the log then decides.
func (t *transaction) findUnchanged(ctx context.Context, begun direct.BeginResponse) (*request.Current, dsv.Position, error) {
	op := t.Ops[0]
	if t.compare == request.CompareNothing || begun.PaddedSize != shard.PaddedSize(op.Value.Len()) {
		return nil, dsv.Position{}, nil
	}
	var same *request.Current
	var found dsv.Found
	err := request.ReadToCompare(ctx, func() bool { return begun.Trims }, func(ctx context.Context) (bool, error) {
		got, err := t.s.fetch(ctx, t.NS, direct.Read{Queries: []direct.ReadQuery{{Key: op.Key.String(), Shard: true}}, Current: true})
		defer request.Wipe(got.results)
		if err != nil || got.items[0].Current == nil || !t.compare.Unchanged(op, *got.items[0].Current, got.results[0].Value) {
			return false, err
		}
		if !got.pending {
			same = got.items[0].Current
			found = got.results[0].Found
		}
		return got.pending, nil
	})
	if err != nil || same == nil {
		return nil, dsv.Position{}, err
	}
	// Dishonest holders could hide a write, so the log has to confirm the version.
	logged, err := t.s.Read(ctx, t.Path(0), dsv.ReadOptions{Consistency: dsv.Index}, false)
	if err != nil || logged.Version != found.Version || !logged.ValidFrom.Equal(found.ValidFrom.Time) {
		return nil, dsv.Position{}, nil
	}
	return same, found.Position, nil
}
