package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/direct"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/shard"
)

func (s *session) Read(ctx context.Context, p dsv.Path, o dsv.ReadOptions, value bool) (dsv.Found, error) {
	q := direct.Read{
		Queries:     []direct.ReadQuery{questionOf(request.ReadQuery{Key: p.Key, Version: o.Version, At: o.At, Value: value})},
		Consistency: o.Consistency,
		Labels:      value,
	}
	if o.Consistency != dsv.Strict { // A strict read promises more than a minimum offset.
		q.MinPosition = o.MinPosition
	}
	var answer request.ReadResult
	var err error
	if strict := cmp.Or(o.Consistency, dsv.Strict) == dsv.Strict && q.MinPosition == nil; strict && value && o.At.IsZero() {
		answer, err = s.get(ctx, p.NS, q.Queries[0])
	} else {
		answer, err = s.fetchOne(ctx, p.NS, q)
	}
	if err = cmp.Or(err, answer.Err); err != nil {
		return dsv.Found{}, err
	}
	return answer.Found, nil
}

func (s *session) fetchOne(ctx context.Context, ns dsv.Namespace, q direct.Read) (request.ReadResult, error) {
	got, err := s.fetch(ctx, ns, q)
	if err != nil {
		return request.ReadResult{}, err
	}
	return got.answers[0], nil
}

// read serves queries about a namespace from one snapshot. The caller wipes the values.
func (s *session) read(ctx context.Context, ns dsv.Namespace, asked []request.ReadQuery, how dsv.Consistency) ([]request.ReadResult, error) {
	got, err := s.fetch(ctx, ns, direct.Read{Queries: lists.Map(asked, questionOf), Consistency: how})
	return got.answers, err
}

func questionOf(q request.ReadQuery) direct.ReadQuery {
	out := direct.ReadQuery{Key: q.Key.String(), Version: q.Version, Shard: q.Value}
	if !q.At.IsZero() {
		out.AtMicros = new(q.At.UnixMicro())
	}
	return out
}

// readState is one read with its results.
type reading struct {
	id        string // of the request
	ns        dsv.Namespace
	questions []direct.ReadQuery

	items   []direct.Item
	answers []request.ReadResult
	pending bool // a write may have been hidden, or may still be decided
	err     error
}

func (s *session) fetch(ctx context.Context, ns dsv.Namespace, q direct.Read) (reading, error) {
	q.Namespace = ns.String()
	m := post(direct.PathRead, q)
	r := reading{id: m.id, ns: ns, questions: q.Queries}
	asked := question{message: m, ns: ns, complete: r.complete}
	if slices.ContainsFunc(q.Queries, func(each direct.ReadQuery) bool { return each.Version > 0 }) {
		q.SkipPuts = true
		asked.skippingPuts = func() []byte { return direct.Encode(q) }
	}
	_, err := s.agree(ctx, asked)
	return r, cmp.Or(err, r.err)
}

// complete builds the results from an agreement, and reports false if it needs more shards.
func (r *reading) complete(a agreement) bool {
	r.items = nil
	if a.decode(&r.items) != nil || len(r.items) != len(r.questions) {
		r.err = errAgreedMalformed
		return true
	}
	position := dsv.Position{Partition: a.cluster.partitionOf(r.ns), Offset: a.lowest()}
	answers := make([]request.ReadResult, len(r.items))
	for i, item := range r.items {
		answers[i].Found = item.Found
		answers[i].Position = position
		r.err = nil
		if item.Problem != nil {
			answers[i].Err = ofRequest(item.Problem.AsError(item.Problem.Status), r.id)
		} else if r.questions[i].Shard {
			answers[i].Value, r.err = r.combine(a, i)
		}
		if r.err != nil {
			request.Wipe(answers)
			return !errors.Is(r.err, shard.ErrTooFew)
		}
	}
	r.answers = answers
	r.joinProgress(a)
	return true
}

// combine rebuilds the value of an item, bound to the name that was requested. It accepts the shard of any holder if it
// matches the agreed digest.
func (r *reading) combine(a agreement, index int) (dsv.Secret, error) {
	const firstShard = 2 // of the parts
	item, q := r.items[index], a.cluster.Q
	key, keyErr := dsv.ParseKey(r.questions[index].Key)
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
		detail := fmt.Sprintf("%s has stored shards of version %d of %v that make no value: write a new version, and destroy that one",
			item.Found.Author, item.Found.Version, binding.Path)
		err = &dsv.Error{Kind: dsv.KindInternal, Code: dsv.CodeInternal, Detail: detail, Err: err}
	}
	return value, err
}

// mergeProgress adds to the results the most cautious of the holders' reports of their own progress.
func (r *reading) joinProgress(a agreement) {
	r.pending = a.weak
	for _, reply := range a.equal {
		var own direct.Progress
		if len(reply.parts) < 2 || direct.Decode(reply.parts[1], &own) != nil {
			continue
		}
		r.pending = r.pending || own.Pending
		for i := range r.answers {
			answer := &r.answers[i]
			answer.Lag = max(answer.Lag, own.Lag)
			answer.NotFinal = answer.NotFinal || r.questions[i].AtMicros != nil && slices.Contains(own.NotFinal, i)
		}
	}
}
