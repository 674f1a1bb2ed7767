package gateway

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// batchHedgeDelay is how long a batch waits for a reply before it asks the other holders.
const batchHedgeDelay = time.Second / 4

// minBatchTransit is the least that each read of a batch counts against maxTransit, because a holder accepts only a
// limited number of requests from one node.
const minBatchTransit = maxTransit / 128

// wantedValue is a value that a batch has to read.
type wantedValue struct {
	version *meta.Version
	dst     *dsv.Secret
	reading *repair.ReadResult // receives the states of the value's shards
	index   int                // of its query, counted from 1
	compare *comparison        // as in query
}

// batchError turns an error in reading this value into the error of the whole batch.
func (w wantedValue) batchError(err error) error {
	if dsv.KindOf(err) == dsv.KindGone { // There may be a newer version.
		err = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "a version was destroyed while it was read: ask again")
	}
	return dsv.AtIndex(request.WithOp(err, "batch", w.version.Path.String()), w.index)
}

// readValues fills in values of one namespace. It reads the small ones in batches, and each other one by itself.
// answered has the ranks of the holders that have just answered.
func (sec *Secrets) readValues(ctx context.Context, s *Session, wanted []wantedValue, answered map[int]state.ShardState) error {
	var group errgroup.Group
	group.SetLimit(maxConcurrentGets)
	var small []wantedValue
	for _, w := range wanted {
		if len(wanted) > 1 && w.version.PaddedSize/sec.member.Quorum.K <= maxSmallShard {
			small = append(small, w)
		} else {
			group.Go(func() error { return sec.readSingle(ctx, s, w) })
		}
	}
	for part := range slices.Chunk(small, peer.MaxBatch) {
		group.Go(func() error { return sec.readBatched(ctx, s, part, answered) })
	}
	return group.Wait()
}

func (sec *Secrets) readSingle(ctx context.Context, s *Session, w wantedValue) error {
	r, err := sec.read(ctx, &query{
		path:      w.version.Path,
		session:   s,
		verb:      auth.Read,
		lookup:    sec.storedVersionLookup(w.version.Path, w.version.Number),
		fresh:     true,
		needValue: true,
		compare:   w.compare,
		inBatch:   true,
	})
	*w.dst = r.value
	w.reading.States = r.states
	if err != nil {
		return w.batchError(err)
	}
	return nil
}

// readBatched fills in up to peer.MaxBatch small values with one fetch. Their versions are known, so it confirms
// nothing. answered is as for readValues.
func (sec *Secrets) readBatched(ctx context.Context, s *Session, wanted []wantedValue, answered map[int]state.ShardState) error {
	ns := wanted[0].version.Path.NS
	holders, err := sec.partitions.Holders(ns)
	if err != nil {
		return wanted[0].batchError(err)
	}
	release, err := acquireTransit(ctx, &sec.readTransit, s, int64(min(len(wanted), maxConcurrentGets))*minBatchTransit)
	if err != nil {
		return wanted[0].batchError(err)
	}
	defer release()
	if err := sec.reauthorizeValues(ctx, s, wanted); err != nil {
		return err
	}

	f := sec.newFetch(s, holders)
	defer f.close()
	f.values = make([]combiner, len(wanted))
	req := replica.FetchRequest{Path: dsv.Path{NS: ns}, ShardOnly: true, Batch: make([]state.ShardRef, len(wanted))}
	shardSize := 0
	for i, w := range wanted {
		f.values[i] = newCombiner(w.version.Path, w.version)
		req.Batch[i] = state.ShardRef{Path: w.version.Path, Version: w.version.Number, Set: w.version.ShareSet}
		shardSize += w.version.PaddedSize / f.k
	}
	if reachable := lists.Count(holders, sec.peers.Reachable); reachable < f.k {
		return wanted[0].batchError(f.notEnoughShards(&f.values[0], reachable))
	}
	f.gather(ctx, req, auth.Read, shardSize)
	f.gathering.Prefer(func(rank int) bool {
		_, ok := answered[rank]
		return ok
	})
	// Unless k holders have just answered, one more is asked, so that no single slow holder delays the read.
	if len(answered) >= f.k {
		f.gathering.More(f.k)
	} else {
		f.gathering.More(f.k + 1)
	}
	for more := true; more && !f.complete(); {
		more = f.await(ctx, batchHedgeDelay, f.addShards)
	}
	return f.fill(wanted)
}

// reauthorizeValues applies the rights that the caller has now, since the request may have waited.
func (sec *Secrets) reauthorizeValues(ctx context.Context, s *Session, wanted []wantedValue) error {
	for _, w := range wanted {
		current, err := sec.authn.reauthorize(ctx, s, OnSecret(auth.Read, w.version.Path))
		if err != nil {
			return w.batchError(err)
		}
		if current == s { // Nothing has changed since all were authorized.
			break
		}
	}
	return nil
}

// fill combines the values of a batch, writes an audit record for each, and returns the first error.
func (f *fetch) fill(wanted []wantedValue) (first error) {
	entries := make([]audit.Entry, len(wanted))
	for i, w := range wanted {
		value := &f.values[i]
		var err error
		if value.count() >= f.k {
			*w.dst, err = value.combine(f.secrets.member)
		} else {
			err = f.explainMissing(value)
		}
		if err != nil && first == nil {
			first = w.batchError(err)
		}
		w.reading.States = value.states
		entries[i] = fetchEntry(f.request.Batch[i], w.compare, err)
	}
	f.session.Recorder.Record(entries...)
	return first
}

// explainMissing returns why a value of a batch has too few shards. Since its lookup, its version may have been
// destroyed, or attached to a secret that the caller may not read.
func (f *fetch) explainMissing(value *combiner) error {
	m, err := replica.Read(f.secrets.db, func(tx store.Txn) (match, error) {
		m, err := f.secrets.storedVersionLookup(value.path, value.version.Number)(tx)
		if err != nil {
			return m, err
		}
		return m, attachmentGuard{f.secrets.db, f.session}.authorize(tx, m)
	})
	return cmp.Or(err, m.err, f.notEnoughShards(value, value.count()))
}
