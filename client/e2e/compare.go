package e2e

import (
	"context"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/shard"
)

// verdictOfKey returns the verdict that is stored under one of the caller's idempotency keys.
func (s *session) verdictOfKey(ctx context.Context, ns dsv.Namespace, key string) (e2e.Verdict, error) {
	return agreed[e2e.Verdict](ctx, s, ns, post(e2e.PathKey, e2e.Key{Namespace: ns.String(), IdempotencyKey: key}))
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
func (t *transaction) replay(ctx context.Context, first e2e.Verdict) error {
	if t.WasOvertaken(first.Status) {
		return t.startOver(first.Tx)
	}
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
		got, err := t.readStored(ctx, path, number, new(first.Position()))
		if err == nil && dsv.CodeOf(got.Err) == dsv.CodeDeleted {
			err = got.Err
		}
		if err != nil {
			return dsv.Secret{}, notComparedError(err)
		}
		return got.Value, nil
	})
	if err != nil {
		return err
	}
	return t.succeed(first)
}

// readStored reads a version by its meta.Version.Number.
func (t *transaction) readStored(ctx context.Context, path dsv.Path, number uint64, from *dsv.Position) (request.ReadResult, error) {
	queries := []e2e.ReadQuery{{Key: path.Key.String(), Number: number, Shard: true}}
	return t.s.fetchOne(ctx, t.NS, e2e.Read{Queries: queries, MinPosition: from})
}

// refuseRevival refuses a write that would store an expired value again without an expiry. As at a gateway, a value
// that cannot be read is not compared, so that it can always be replaced.
func (t *transaction) refuseRevival(ctx context.Context, begun e2e.BeginResponse) error {
	return t.CheckRevival(begun.Expired, func(path dsv.Path, number uint64) (dsv.Secret, error) {
		got, _ := t.readStored(ctx, path, number, nil)
		return got.Value, nil
	})
}

func notComparedError(cause error) error {
	return &dsv.Error{
		Kind:   dsv.KindUnknownOutcome,
		Code:   dsv.CodeOutcomeUnknown,
		Detail: "a write under this idempotency key has already finished, and it is not known whether it had the same values",
		Err:    cause,
	}
}

// plan returns the transaction of the next round. If the one value of the write is current already and nothing has to be
// stored, it returns the result instead. compared reports whether it has compared any value.
func (t *transaction) plan(ctx context.Context, c *cluster, begun e2e.BeginResponse) (_ *request.Write, _ []dsv.Written, compared bool, err error) {
	found := make([]request.Observation, len(t.Ops))
	trims := make([]bool, len(t.Ops))
	var indexes []int
	if len(t.Ops) == 1 {
		trims[0] = begun.Trims
		indexes, err = t.compareBegunSize(ctx, c, begun, found)
	} else {
		indexes, err = t.observeChanged(ctx, c, found, trims)
	}
	if err != nil {
		return nil, nil, false, err
	}
	err = request.ObserveEach(ctx, indexes, found, func(ctx context.Context, i int) (request.Observation, error) {
		return t.compareValue(ctx, c, i, trims[i])
	})
	if err != nil {
		return nil, nil, false, err
	}
	for i := range found {
		compared = compared || found[i].Compared
		if t.update.Contended(i, found[i]) && !trims[i] {
			found[i] = request.Observation{}
		}
	}
	if todo := t.update.Plan(t.Write, found, c.Level); todo != nil {
		return todo, nil, compared, nil
	}
	return nil, t.UnchangedResult(found[0]), compared, nil
}

// compareBegunSize observes a write of one operation if the holder that has begun the attempt reports a version of
// another size. Otherwise it returns the index of that operation, provided that the caller may read its secret.
func (t *transaction) compareBegunSize(ctx context.Context, c *cluster, begun e2e.BeginResponse, found []request.Observation) (toRead []int, _ error) {
	indexes := t.Comparable(c.Level)
	switch {
	case t.distrustsBegin, begun.Trims && !c.Level.Has(format.UpdateCheck): // Below that level, no check would show an outdated version.
		return t.readable(ctx, indexes)
	case len(indexes) == 0, begun.Unreadable:
		return nil, nil
	case begun.PaddedSize != shard.PaddedSize(t.Ops[0].Value.Len()):
		found[0] = request.Observation{Compared: true, Live: begun.Live}
		return nil, nil
	}
	return indexes, nil
}

// observeChanged observes the operations of a batch whose secrets have no live version with the same value, and returns
// the indexes of the others that the caller may read. It also notes which secrets lose old versions by a write.
func (t *transaction) observeChanged(ctx context.Context, c *cluster, found []request.Observation, trims []bool) (toRead []int, _ error) {
	indexes, err := t.readable(ctx, t.Comparable(c.Level))
	if err != nil || len(indexes) == 0 {
		return nil, err
	}
	queries := lists.Map(indexes, func(i int) e2e.ReadQuery { return e2e.ReadQuery{Key: t.Ops[i].Key.String()} })
	got, err := t.s.fetch(ctx, t.NS, e2e.Read{Queries: queries, Current: true})
	if err != nil {
		return nil, err
	}
	for n, i := range indexes {
		found[i] = request.Observation{Compared: true}
		item := got.items[n]
		if item.Current == nil {
			continue
		}
		found[i].Live = item.Current.Public
		trims[i] = meta.Trims(item.Current.Limits)
		if item.Found.PaddedSize == shard.PaddedSize(t.Ops[i].Value.Len()) {
			toRead = append(toRead, i)
		}
	}
	return t.withoutChanged(ctx, toRead), nil
}

// withoutChanged returns the indexes without those whose values differ from the live ones, as far as one read for all of
// them shows that. If a secret has changed since its size was compared, the log rejects its check.
func (t *transaction) withoutChanged(ctx context.Context, indexes []int) (rest []int) {
	if len(indexes) < 2 {
		return indexes
	}
	queries := lists.Map(indexes, func(i int) request.ReadQuery { return request.ReadQuery{Key: t.Ops[i].Key, Value: true} })
	results, err := t.s.read(ctx, t.NS, queries, dsv.Strict)
	if err != nil { // Each value gets a read of its own, which reports why.
		return indexes
	}
	defer request.Wipe(results)
	for n, i := range indexes {
		if results[n].Err != nil || results[n].Value.Equal(t.Ops[i].Value) {
			rest = append(rest, i)
		}
	}
	return rest
}

// readable returns those of the indexes whose secrets the caller may read.
func (t *transaction) readable(ctx context.Context, indexes []int) ([]int, error) {
	mayRead, err := t.s.allowed(ctx, auth.Read, lists.Map(indexes, t.Path))
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(indexes, func(i int) bool { return !mayRead(t.Path(i)) }), nil
}

// compareValue compares an operation with the current value of its secret.
func (t *transaction) compareValue(ctx context.Context, c *cluster, index int, trims bool) (request.Observation, error) {
	found, err := request.ReadToCompare(ctx, c.Level, func() bool { return trims }, func(ctx context.Context) (request.Observation, error) {
		return t.observe(ctx, c, index)
	})
	if dsv.KindOf(err) == dsv.KindDenied { // The holders will decide whether the caller may write.
		return request.Observation{}, nil
	}
	return found, err
}

// observe reads an operation's secret strictly, and compares its value.
func (t *transaction) observe(ctx context.Context, c *cluster, index int) (request.Observation, error) {
	op := t.Ops[index]
	got, err := t.s.fetch(ctx, t.NS, e2e.Read{Queries: []e2e.ReadQuery{{Key: op.Key.String(), Shard: true}}, Current: true})
	defer request.Wipe(got.results)
	if err != nil && (len(got.items) != 1 || !isLost(err, c.Q)) {
		return request.Observation{}, err
	}
	item := got.items[0]
	found := request.Observation{Compared: true, Pending: got.pending, Undecided: got.pending, MayRemove: got.mayRemove}
	if item.Current == nil {
		return found, nil
	}
	found.Live = item.Current.Public
	if err != nil {
		return found, nil
	}
	found = t.Compare(index, found, *item.Current, got.results[0].Value, c.Level)
	found.Position = got.results[0].Position
	changesNothing := found.Same != nil && !found.Renews
	found.Confirmed = changesNothing && len(t.Ops) == 1 && !got.pending && t.isNewestInLog(ctx, item.Found)
	return found, nil
}

// isLost reports whether a read has failed because of the version's shards, although as many holders have answered as a
// write needs.
func isLost(err error, q dsv.Quorum) bool {
	tooFew := dsv.CodeOf(err) == dsv.CodeNotEnoughShards && q.N-len(dsv.AsError(err).Silent) >= q.W
	return tooFew || errors.Is(err, shard.ErrCorrupt)
}

// isNewestInLog reports whether v is the live version at the end of the log. Dishonest holders could hide a write.
func (t *transaction) isNewestInLog(ctx context.Context, v dsv.Found) bool {
	logged, err := t.s.Read(ctx, t.Path(0), dsv.ReadOptions{Consistency: dsv.Index}, false)
	return err == nil && logged.Version == v.Version && logged.ValidFrom.Equal(v.ValidFrom.Time)
}

// startOver prepares the next round after a round of this request was overtaken.
func (t *transaction) startOver(overtaken dsv.TxID) error {
	t.distrustsBegin = true
	if t.key != "" {
		t.key = request.KeyAfter(overtaken)
		t.IdempotencyKey = request.ScopedKey(t.s.author.Chain, t.key)
	}
	return errRetryNow
}
