package gateway

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/store"
)

// maxConcurrentGets bounds the concurrent reads of one batch.
const maxConcurrentGets = 16

// maxBatchPaddedBytes bounds the total padded size of the values in one batch of gets. Everything that one batch can
// write fits within it.
const maxBatchPaddedBytes = 2 * dsv.MaxBatchBytes

// batchGet reads many secrets as of one offset of the log. All must exist.
func (sec *Secrets) batchGet(ctx context.Context, s *Session, ns dsv.Namespace, ops []dsv.Op) (dsv.BatchResult, error) {
	results, err := sec.Read(ctx, s, ns, request.QueriesOf(ops), dsv.Strict)
	if err != nil {
		return dsv.BatchResult{}, err
	}
	return request.BatchOf(ns, ops, results)
}

// Read answers one or more queries about a namespace as of one offset of the log: a single snapshot determines which
// versions to read. The caller wipes the values.
func (sec *Secrets) Read(
	ctx context.Context, s *Session, ns dsv.Namespace, queries []ReadQuery, consistency dsv.Consistency,
) ([]ReadResult, error) {
	if err := s.authorizeKeys(auth.Read, ns, lists.Map(queries, func(q ReadQuery) dsv.Key { return q.Key })); err != nil {
		return nil, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	p := sec.partitions.PartitionOf(ns)
	fresh, err := sec.waitFresh(ctx, p, consistency, nil)
	if err != nil {
		return nil, err
	}
	if !fresh {
		last := slices.MaxFunc(queries, func(a, b ReadQuery) int { return a.At.Compare(b.At) })
		sec.advanceLogClock(ctx, dsv.ReadOptions{At: last.At}, p)
	}
	batch := sec.newSnapshotRead(s, ns)
	lookup := func(tx store.Txn) (match, error) { return match{}, batch.lookUp(tx, queries) }
	q := &query{path: dsv.Path{NS: ns}, session: s, verb: auth.Read, fresh: fresh, lookup: lookup}
	snapshot, err := sec.read(ctx, q)
	if dsv.CodeOf(err) == dsv.CodeLogUnavailable && !fresh {
		// The undecided write may be to a secret that nobody asks for.
		if err = sec.confirmEach(ctx, s, ns, queries); err == nil {
			q.fresh = true
			snapshot, err = sec.read(ctx, q)
		}
	}
	if err != nil {
		return nil, err
	}
	return batch.fetch(ctx, snapshot)
}

// snapshotRead answers queries about one namespace in two steps: it looks up their versions in one snapshot, and then
// fetches the values of those versions.
type snapshotRead struct {
	secrets *Secrets
	session *Session
	ns      dsv.Namespace
	head    meta.Head // from before the snapshot

	queries  []ReadQuery
	results  []ReadResult
	versions []meta.Version // A purge may give the public numbers to other versions meanwhile.
	size     int            // of the padded values that are wanted
}

func (sec *Secrets) newSnapshotRead(s *Session, ns dsv.Namespace) *snapshotRead {
	return &snapshotRead{secrets: sec, session: s, ns: ns, head: sec.partitions.Head(sec.partitions.PartitionOf(ns))}
}

// lookUp finds the versions that answer the queries. It forgets those of an earlier snapshot.
func (b *snapshotRead) lookUp(tx store.Txn, queries []ReadQuery) error {
	b.queries = make([]ReadQuery, 0, len(queries))
	b.results = make([]ReadResult, 0, len(queries))
	b.versions = make([]meta.Version, 0, len(queries))
	b.size = 0
	for _, q := range queries {
		o := dsv.ReadOptions{Version: q.Version, At: q.At}
		m, err := b.secrets.versionLookup(b.session, dsv.Path{NS: b.ns, Key: q.Key}, o)(tx)
		if err == nil {
			err = b.add(tx, q, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// add appends a query with its match in a snapshot.
func (b *snapshotRead) add(tx store.Txn, q ReadQuery, m match) error {
	if q.Value {
		if err := (attachmentGuard{b.secrets.db, b.session}).authorize(tx, m); err != nil {
			return err
		}
	}
	if m.err != nil && dsv.KindOf(m.err) == dsv.KindNotFound {
		m.version = meta.Version{} // For a precondition, no version of an expired secret is live.
	}
	found := foundOf(dsv.Path{NS: b.ns, Key: q.Key}, m.version, q.At)
	found.Labels = m.labels
	found.NotFinal = b.secrets.notFinal(dsv.ReadOptions{At: q.At}, b.head)
	b.queries = append(b.queries, q)
	b.results = append(b.results, ReadResult{Found: found, Err: m.err})
	b.versions = append(b.versions, m.version)
	if q.Value && m.err == nil {
		b.size += m.version.PaddedSize
	}
	return nil
}

// fetch returns the results with their values, which the caller wipes. snapshot is the read that has called lookUp.
func (b *snapshotRead) fetch(ctx context.Context, snapshot result) ([]ReadResult, error) {
	sec, out := b.secrets, b.results
	if b.size > maxBatchPaddedBytes {
		return nil, request.BatchTooLarge("ask for more bytes than one batch may have: read fewer at a time")
	}
	if err := b.session.Charge(memoryPerValueByte * b.size); err != nil {
		return nil, err
	}
	var wanted []wantedValue
	readings := make([]repair.ReadResult, len(b.queries)) // The first ones belong to wanted.
	for i, q := range b.queries {
		out[i].Position = snapshot.position
		out[i].Level = uint32(sec.partitions.ConfigOf(snapshot.position.Partition).Level)
		out[i].TTLSeconds = sec.limitTTL(b.versions[i])
		if q.Value && out[i].Err == nil {
			reading := &readings[len(wanted)]
			reading.Version = &b.versions[i]
			wanted = append(wanted, wantedValue{version: &b.versions[i], dst: &out[i].Value, reading: reading, index: i + 1})
		}
	}
	if err := sec.readValues(ctx, b.session, wanted, snapshot.states); err != nil {
		request.Wipe(out)
		return nil, err
	}
	if sec.repair != nil {
		sec.repair.Observe(ctx, readings[:len(wanted)]...)
	}
	return out, nil
}

// confirmEach returns once this node has applied every acknowledged write that could change the result of a query.
func (sec *Secrets) confirmEach(ctx context.Context, s *Session, ns dsv.Namespace, queries []ReadQuery) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentGets)
	for _, q := range queries {
		group.Go(func() error {
			_, err := sec.read(ctx, &query{
				path:    dsv.Path{NS: ns, Key: q.Key},
				version: q.Version,
				session: s,
				verb:    auth.Read,
				lookup:  lookupNothing,
				inBatch: true,
			})
			return err
		})
	}
	return group.Wait()
}
