package gateway

import (
	"cmp"
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// IdempotencyKeyState returns the state of one of the caller's idempotency keys, as far as this node has applied the log.
func (sec *Secrets) IdempotencyKeyState(s *Session, ns dsv.Namespace, key string) (request.KeyState, error) {
	first, ok, err := sec.runner.LookupIdempotencyKey(&request.Write{NS: ns, Caller: s.Caller.ID, IdempotencyKey: request.ScopedKey(s.Signer.Chain, key)})
	if !ok {
		return request.KeyUndecided, err
	}
	st, err := sec.lookupTx(first)
	return request.KeyStateOf(st), err
}

// firstOutcome returns the transaction whose outcome answers a repeated request, as far as this node has applied the
// log. It passes over the rounds that were overtaken, and gives req the idempotency key that follows them.
func (sec *Secrets) firstOutcome(s *Session, req *txn.Request) (first dsv.TxID, known bool, err error) {
	for {
		if first, known, err = sec.runner.LookupIdempotencyKey(&req.Write); !known {
			return first, false, err
		}
		st, err := sec.lookupTx(first)
		if err != nil || !req.WasOvertaken(st) {
			return first, true, err
		}
		req.IdempotencyKey = request.ScopedKey(s.Signer.Chain, request.KeyAfter(first))
	}
}

// replayOutcome answers a repeated request with the outcome of the first one. Both must have the same operations. Their
// values must be equal too, as far as the caller may read them and they can be read in time.
func (sec *Secrets) replayOutcome(ctx context.Context, s *Session, req *txn.Request, first dsv.TxID) (dsv.BatchResult, error) {
	st, err := sec.lookupTx(first)
	if err = cmp.Or(sec.health.CanRead(first.Partition), err); err != nil { // The log may have lost that outcome.
		return dsv.BatchResult{}, err
	}
	stored := func(path dsv.Path, version uint64) (dsv.Secret, error) {
		return sec.valueToCompare(ctx, s, path, version)
	}
	if err := req.CheckReplay(st, stored); err != nil {
		return dsv.BatchResult{}, err
	}
	pos := dsv.Position{Partition: first.Partition, Offset: st.DecidedOffset}
	return dsv.BatchResult{Written: sec.writeResults(req, st, first, pos), Position: pos}, nil
}

// valueToCompare returns the value of a version. It returns the zero Secret if the caller may not read the value, or if
// it cannot be read in time. It fails only if the caller's own limits prevent the read.
func (sec *Secrets) valueToCompare(ctx context.Context, s *Session, path dsv.Path, version uint64) (dsv.Secret, error) {
	if !s.Can(OnSecret(auth.Read, path)) {
		return dsv.Secret{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, request.CompareTimeout)
	defer cancel()
	got, err := sec.read(ctx, &query{
		path:      path,
		session:   s,
		verb:      auth.Read,
		lookup:    sec.storedVersionLookup(path, version),
		needValue: true,
		fresh:     true,
		compare:   &comparison{},
	})
	if dsv.KindOf(err) == dsv.KindTooMany {
		return dsv.Secret{}, err
	}
	return got.value, nil
}
