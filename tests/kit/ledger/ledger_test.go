package ledger

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// fakeNode has one secret, and the faults that a test gives it.
type fakeNode struct {
	values      []string
	behind      int // A plain read misses so many versions.
	unavailable int // So many reads fail.
	shard       string
	outcome     dsv.Outcome
}

var errUnavailable = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "busy")

func (n *fakeNode) Get(_ context.Context, _ dsv.Path, o *dsv.ReadOptions) (found dsv.Found, err error) {
	if n.unavailable > 0 {
		n.unavailable--
		return found, errUnavailable
	}
	version := len(n.values) - n.behind
	if o != nil && o.Version > 0 {
		version = int(o.Version)
	}
	if version == 0 || version > len(n.values) {
		return found, &dsv.Error{Kind: dsv.KindNotFound}
	}
	found.Version = uint64(version)
	found.Value = dsv.SecretOf([]byte(n.values[version-1]))
	return found, nil
}

func (n *fakeNode) Operation(context.Context, dsv.TxID) (dsv.Outcome, error) { return n.outcome, nil }

func (n *fakeNode) Shards(context.Context, dsv.Path) (s dsv.Shards, err error) {
	for range n.values {
		s.Versions = append(s.Versions, dsv.VersionShards{Holders: []dsv.HolderShard{{State: cmp.Or(n.shard, "good")}}})
	}
	return s, nil
}

func answer(version uint64, err error) WriteFunc {
	return func(context.Context, dsv.Path, dsv.Secret, *client.WriteOptions) (dsv.Written, error) {
		return dsv.Written{Version: version}, err
	}
}

// sample has two acknowledged writes, and one of each other kind. Each value names its answer.
func sample(t *testing.T) *Ledger {
	id := dsv.TxID{T0: 1}
	l := new(Ledger)
	for value, write := range map[string]WriteFunc{
		"first":  answer(1, nil),
		"second": answer(2, nil),
		"409":    answer(0, &dsv.Error{Kind: dsv.KindConflict}),
		"503":    answer(0, errUnavailable),
		"504":    answer(0, &dsv.Error{Kind: dsv.KindUnknownOutcome, Operation: id.String()}),
		"none":   answer(0, &dsv.Error{Kind: dsv.KindUnknownOutcome, Code: client.CodeUnreachable}),
	} {
		l.Write(t.Context(), write, dsv.Path{}, value)
	}
	return l
}

func sampleAnd(more ...string) []string { return append([]string{"first", "second"}, more...) }

func TestCheckFindsEachViolation(t *testing.T) {
	committed := dsv.Outcome{State: dsv.Committed, Results: []dsv.Written{{Version: 3}}}
	for name, c := range map[string]struct {
		nodes []*fakeNode
		want  error
	}{
		"all is well":                {[]*fakeNode{{values: sampleAnd()}, {values: sampleAnd(), unavailable: 3}}, nil},
		"open writes took effect":    {[]*fakeNode{{values: sampleAnd("504", "none"), outcome: committed}}, nil},
		"a lost version":             {[]*fakeNode{{values: []string{"first"}}}, ErrLost},
		"a lost secret":              {[]*fakeNode{{}}, ErrLost},
		"versions in another order":  {[]*fakeNode{{values: []string{"second", "first"}}}, ErrLost},
		"a committed 504 is lost":    {[]*fakeNode{{values: sampleAnd(), outcome: committed}}, ErrLost},
		"one node reads stale":       {[]*fakeNode{{values: sampleAnd()}, {values: sampleAnd(), behind: 1}}, ErrStale},
		"a stale 404":                {[]*fakeNode{{values: sampleAnd(), behind: 2}}, ErrStale},
		"a 503 took effect":          {[]*fakeNode{{values: sampleAnd("503")}}, ErrTookEffect},
		"a 409 took effect":          {[]*fakeNode{{values: sampleAnd("409")}}, ErrTookEffect},
		"an expired 504 took effect": {[]*fakeNode{{values: sampleAnd("504"), outcome: dsv.Outcome{State: dsv.Expired}}}, ErrTookEffect},
		"a write took effect twice":  {[]*fakeNode{{values: sampleAnd("none", "none")}}, ErrExtra},
		"nobody wrote a version":     {[]*fakeNode{{values: sampleAnd("other")}}, ErrExtra},
		"nodes have other versions":  {[]*fakeNode{{values: sampleAnd()}, {values: sampleAnd("none")}}, ErrDisagree},
		"nodes settle differently":   {[]*fakeNode{{values: sampleAnd()}, {values: sampleAnd(), outcome: committed}}, ErrDisagree},
		"a missing shard":            {[]*fakeNode{{values: sampleAnd(), shard: "missing"}}, ErrShards},
		"an operation stays pending": {[]*fakeNode{{values: sampleAnd(), outcome: dsv.Outcome{State: dsv.Pending}}}, errNotYet},
		"a node remains unavailable": {[]*fakeNode{{values: sampleAnd(), unavailable: 1000}}, errUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, err := Check(t.Context(), sample(t), c.nodes, Options{Timeout: time.Second, Shards: true})
				if !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
			})
		})
	}
}

func TestStaleReadCountsAfterTheNodeHasCaughtUp(t *testing.T) {
	for behind, want := range []error{nil, ErrStale, ErrStale} {
		l := sample(t)
		node := &fakeNode{values: sampleAnd(), behind: behind}
		if err := l.Read(t.Context(), node, dsv.Path{}); !errors.Is(err, want) {
			t.Errorf("a read that is %d versions behind: %v", behind, err)
		}
		node.behind = 0
		if _, err := Check(t.Context(), l, []*fakeNode{node}, Options{}); !errors.Is(err, want) {
			t.Errorf("the check after a read that was %d versions behind: %v", behind, err)
		}
	}
}
