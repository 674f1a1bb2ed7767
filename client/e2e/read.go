package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/shard"
)

func (s *session) Read(ctx context.Context, p dsv.Path, o dsv.ReadOptions, value bool) (dsv.Found, error) {
	q := e2e.Read{
		Queries:     []e2e.ReadQuery{queryOf(request.ReadQuery{Key: p.Key, Version: o.Version, At: o.At, Value: value})},
		Consistency: o.Consistency,
		Labels:      value,
	}
	if o.Consistency != dsv.Strict { // A strict read promises more than a minimum offset.
		q.MinPosition = o.MinPosition
	}
	var result request.ReadResult
	var err error
	if strict := cmp.Or(o.Consistency, dsv.Strict) == dsv.Strict && q.MinPosition == nil; strict && value && o.At.IsZero() {
		result, err = s.get(ctx, p.NS, q.Queries[0])
	} else {
		result, err = s.fetchOne(ctx, p.NS, q)
	}
	if err = cmp.Or(err, result.Err); err != nil {
		return dsv.Found{}, err
	}
	return result.Found, nil
}

func (s *session) fetchOne(ctx context.Context, ns dsv.Namespace, q e2e.Read) (request.ReadResult, error) {
	got, err := s.fetch(ctx, ns, q)
	if err != nil {
		return request.ReadResult{}, err
	}
	return got.results[0], nil
}

// read serves queries about a namespace from one snapshot. The caller wipes the values.
func (s *session) read(ctx context.Context, ns dsv.Namespace, queries []request.ReadQuery, consistency dsv.Consistency) ([]request.ReadResult, error) {
	got, err := s.fetch(ctx, ns, e2e.Read{Queries: lists.Map(queries, queryOf), Consistency: consistency})
	return got.results, err
}

func queryOf(q request.ReadQuery) e2e.ReadQuery {
	out := e2e.ReadQuery{Key: q.Key.String(), Version: q.Version, Shard: q.Value}
	if !q.At.IsZero() {
		out.AtMicros = new(q.At.UnixMicro())
	}
	return out
}

// readState is one read with its results.
type readState struct {
	id      string // of the request
	ns      dsv.Namespace
	queries []e2e.ReadQuery

	items     []e2e.Item
	results   []request.ReadResult
	pending   bool // a write may have been hidden, or may still be decided
	mayRemove bool // a staged write that is pending may do more than add a version
	err       error
}

func (s *session) fetch(ctx context.Context, ns dsv.Namespace, q e2e.Read) (readState, error) {
	q.Namespace = ns.String()
	m := post(e2e.PathRead, q)
	r := readState{id: m.id, ns: ns, queries: q.Queries}
	req := quorumRequest{message: m, ns: ns, complete: r.complete}
	if slices.ContainsFunc(q.Queries, func(each e2e.ReadQuery) bool { return each.Version > 0 }) {
		q.SkipPuts = true
		req.skipPutsBody = func() []byte { return e2e.Encode(q) }
	}
	_, err := s.agree(ctx, req)
	if s.cfg.Lagging != nil && len(r.results) > 0 && r.results[0].Lag > 0 {
		s.cfg.Lagging(r.results[0].Lag)
	}
	return r, cmp.Or(err, r.err)
}

// complete builds the results from an agreement, and reports false if it needs more shards.
func (r *readState) complete(a agreement) bool {
	r.items = nil
	if a.decode(&r.items) != nil || len(r.items) != len(r.queries) {
		r.err = errAgreedMalformed
		return true
	}
	position := dsv.Position{Partition: a.cluster.partitionOf(r.ns), Offset: a.lowestOffset()}
	results := make([]request.ReadResult, len(r.items))
	for i, item := range r.items {
		results[i].Found = item.Found
		results[i].Position = position
		results[i].Level = uint32(a.cluster.Level)
		r.err = nil
		if item.Problem != nil {
			results[i].Err = withRequestID(item.Problem.AsError(item.Problem.Status), r.id)
		} else if r.queries[i].Shard {
			results[i].Value, r.err = r.combine(a, i)
		}
		if r.err != nil {
			request.Wipe(results)
			return !errors.Is(r.err, shard.ErrTooFew)
		}
	}
	r.results = results
	r.mergeProgress(a)
	return true
}

// combine rebuilds the value of an item, bound to the name that was requested. It accepts the shard of any holder if it
// matches the agreed digest.
func (r *readState) combine(a agreement, index int) (dsv.Secret, error) {
	const firstShard = 2 // of the parts
	item, q := r.items[index], a.cluster.Q
	key, keyErr := dsv.ParseKey(r.queries[index].Key)
	set, setErr := dsv.ShareSetFromBytes(item.ShareSet)
	if keyErr != nil || setErr != nil || len(item.Digests) != q.N {
		return dsv.Secret{}, errAgreedMalformed
	}
	good := make(map[int]shard.Verified, q.K)
	for _, reply := range a.all {
		if len(reply.parts) <= firstShard+index {
			continue
		}
		rank := reply.from.rank
		if verified, err := shard.Verify(q, reply.parts[firstShard+index], set, rank, item.Digests[rank]); err == nil {
			good[rank] = verified
		}
	}
	binding := shard.Binding{ClusterID: a.cluster.ClusterID, Path: dsv.Path{NS: r.ns, Key: key}, Set: set}
	value, err := shard.CombineVerified(q, binding, item.Digests, good)
	if errors.Is(err, shard.ErrCorrupt) {
		detail := fmt.Sprintf("%s has stored shards of version %d of %v that do not combine into a value: write a new version, and destroy that one",
			item.Found.Author, item.Found.Version, binding.Path)
		err = &dsv.Error{Kind: dsv.KindInternal, Code: dsv.CodeInternal, Detail: detail, Err: err}
	}
	return value, err
}

// mergeProgress adds to the results the most cautious of the holders' reports of their own progress.
func (r *readState) mergeProgress(a agreement) {
	r.pending = a.belowQuorum
	for _, reply := range a.equal {
		var progress e2e.Progress
		if len(reply.parts) < 2 || e2e.Decode(reply.parts[1], &progress) != nil {
			continue
		}
		r.pending = r.pending || progress.Pending
		r.mayRemove = r.mayRemove || progress.Pending && !progress.OnlyPuts
		for i := range r.results {
			result := &r.results[i]
			result.Lag = max(result.Lag, progress.Lag)
			result.NotFinal = result.NotFinal || r.queries[i].AtMicros != nil && slices.Contains(progress.NotFinal, i)
		}
	}
}
