package holder

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// maxConcurrentBatches bounds how many batches of one member are read at a time.
const maxConcurrentBatches = 32

// Fetch answers the gateway on another node. The caller wipes the response. If ctx carries an [audit.Batch], the
// response may leave only after its Commit has succeeded.
func (h *Holder) Fetch(
	ctx context.Context, from dsv.NodeID, q replica.FetchRequest, proof *wire.Proof,
) (replica.FetchResponse, error) {
	caller, err := h.authorizeFetch(ctx, &q, proof)
	if err != nil {
		return replica.FetchResponse{}, err
	}
	if len(q.Batch) > 0 {
		release, err := h.batchQueue.Acquire(ctx, string(from), 1, maxConcurrentBatches)
		if err != nil {
			return replica.FetchResponse{}, err
		}
		defer release()
	}
	guard := func(tx store.Txn) error { return h.checkRotationRecords(tx, caller, &q) }
	return h.fetchOrdinary(ctx, from, &q, audit.CallerOf(caller), guard)
}

// FetchOwn answers this node's own gateway, which has authorized the reader. The caller wipes the response.
func (h *Holder) FetchOwn(ctx context.Context, q replica.FetchRequest, reader audit.Caller) (replica.FetchResponse, error) {
	return h.fetchOrdinary(ctx, h.member.Node, &q, reader)
}

// FetchEndToEnd answers an end-to-end client, whom no prefix is protected from. The caller must have authorized that
// client, and must record each shard with [audit.Recorder.RecordShards] before it hands it out.
func (h *Holder) FetchEndToEnd(ctx context.Context, q replica.FetchRequest) (replica.FetchResponse, error) {
	return h.shards.Fetch(ctx, q)
}

// wantsShards reports whether a request asks for the bytes of any shard.
func wantsShards(q *replica.FetchRequest) bool {
	return len(q.Batch) > 0 || !q.Set.IsZero() && !q.Probe
}

// authorizeFetch returns the caller of a fetch, and an error unless the caller's own proof allows all of it.
func (h *Holder) authorizeFetch(ctx context.Context, q *replica.FetchRequest, proof *wire.Proof) (*auth.Caller, error) {
	// The gateway names the verbs. Whichever it names, a shard needs the verb read.
	verbs := auth.Verb(proof.GetVerbs())
	if wantsShards(q) {
		verbs |= auth.Read
	}
	if verbs == 0 {
		return nil, auth.ErrDenied
	}
	caller, err := h.Authenticate(ctx, proof, q.Path.NS)
	if err != nil {
		return nil, err
	}
	if len(q.Batch) == 0 {
		return caller, caller.AllowFetch(verbs, q.Path)
	}
	for _, ref := range q.Batch {
		if err := caller.AllowFetch(auth.Read, ref.Path); err != nil {
			return nil, err
		}
	}
	return caller, nil
}

// checkRotationRecords refuses the shard of an attached rotation record, unless the caller may read the secret that it
// is attached to through a gateway.
func (h *Holder) checkRotationRecords(tx store.Txn, caller *auth.Caller, q *replica.FetchRequest) error {
	if len(q.Batch) == 0 && wantsShards(q) {
		return h.checkRotationRecord(tx, caller, q.Path)
	}
	for _, ref := range q.Batch {
		if err := h.checkRotationRecord(tx, caller, ref.Path); err != nil {
			return err
		}
	}
	return nil
}

func (h *Holder) checkRotationRecord(tx store.Txn, caller *auth.Caller, path dsv.Path) error {
	secret, isAttached, err := h.db.AttachedTo(tx, path)
	if !isAttached {
		return err
	}
	return cmp.Or(caller.AllowFetch(auth.Read, secret), auth.CheckOrdinary(h.partitions.Protected(), secret.NS))
}

// fetchOrdinary is the only way in which a shard gets to a gateway, also to this node's own.
func (h *Holder) fetchOrdinary(
	ctx context.Context, gateway dsv.NodeID, q *replica.FetchRequest, reader audit.Caller, guards ...func(store.Txn) error,
) (replica.FetchResponse, error) {
	a, err := h.shards.Fetch(ctx, *q, guards...)
	if err != nil {
		return replica.FetchResponse{}, err
	}
	// No gateway gets a shard under a protected prefix. The prefixes are read after the snapshot, so a shard that was
	// staged under the protection is never checked against an older list.
	if aboutMounts := q.Mounts && q.Path.Key.IsZero(); !aboutMounts {
		if err := auth.CheckOrdinary(h.partitions.Protected(), q.Path.NS); err != nil {
			a.Wipe()
			return replica.FetchResponse{}, err
		}
	}
	// No shard leaves without its audit record. What this holder knows of the newest state still counts for the read.
	if h.recordShards(ctx, gateway, reader, q, &a) != nil {
		a.Wipe()
		a.State = state.ShardNotAsked
	}
	return a, nil
}

// recordShards writes an audit record for each shard in a response.
func (h *Holder) recordShards(
	ctx context.Context, gateway dsv.NodeID, reader audit.Caller, q *replica.FetchRequest, a *replica.FetchResponse,
) error {
	entryOf := func(ref state.ShardRef) audit.Entry {
		return audit.Entry{
			Operation: dsv.AuditRead,
			Caller:    reader,
			Path:      ref.Path,
			Set:       ref.Set,
			Version:   ref.Version,
			GivenTo:   gateway,
		}
	}
	given := slices.Grow(make([]audit.Entry, 0, 1), len(a.Batch)) // A single entry stays on the stack.
	if len(a.Shard) > 0 {
		given = append(given, entryOf(state.ShardRef{Path: q.Path, Version: q.Version, Set: q.Set}))
	}
	for i, shard := range a.Batch {
		if len(shard) > 0 {
			given = append(given, entryOf(q.Batch[i]))
		}
	}
	return h.audit.RecordOrBatch(ctx, given...)
}
