package txn_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	shared "github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/tests/kit/core"
)

func bubble(t *testing.T, opt core.Options, f func(*testing.T, *core.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, core.New(t, opt)) })
}

// request is a PUT of one value by the caller who may do everything.
func request(c *core.Cluster, key, value string) *txn.Request {
	p := core.Path("app", key)
	caller := c.Signer(c.Token)
	return &txn.Request{InFlight: new(sync.WaitGroup), Proof: peer.Proof{Signer: caller}, Write: shared.Write{
		NS: p.NS, Caller: "token:" + caller.ID, RequestedAt: time.Now(),
		Ops: []shared.Op{{Kind: metapb.OpKind_PUT, Key: p.Key, Value: dsv.SecretOf([]byte(value))}}}}
}

// run runs a request at a node within a limit.
func run(n *core.Node, limit time.Duration, req *txn.Request) (txn.Result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return n.Runner.Run(ctx, req)
}

// warm makes a node's first write, so that a test sees the second.
func warm(t *testing.T, c *core.Cluster, nodes ...int) {
	t.Helper()
	for _, i := range nodes {
		if _, err := run(c.Nodes[i], 4*time.Second, request(c, "WARM", "v")); err != nil {
			t.Fatal(err)
		}
	}
	c.WaitSettled(time.Minute)
}

// want checks kind, code and phase of an error.
func want(t *testing.T, err error, kind dsv.Kind, code dsv.Code, phase string) {
	t.Helper()
	e := dsv.AsError(err)
	if e == nil || e.Kind != kind || e.Code != code || e.Phase != phase {
		t.Errorf("%+v, want kind %d, code %s, phase %q", e, kind, code, phase)
	}
}

// goodBy makes node 1's log known to be good, or sees to it that it is not.
func goodBy(t *testing.T, c *core.Cluster, good bool) {
	t.Helper()
	if good {
		if _, err := c.Nodes[0].Rep.Appender.Barrier(context.Background(), 0); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.Nodes[0].Log.Healthy(); got != good {
		t.Fatalf("good %v, want %v", got, good)
	}
}

// stuck begins a write of K at node 1 that cannot reach two of the holders, and
// returns its transaction when others have staged it; wait is for its answer.
func stuck(c *core.Cluster, limit time.Duration) (x dsv.TxID, wait func() (txn.Result, error)) {
	c.Cut(0, 3)
	c.Cut(0, 4)
	var res txn.Result
	var err error
	var wg sync.WaitGroup
	wg.Go(func() { res, err = run(c.Nodes[0], limit, request(c, "K", "v")) })
	return seeTx(c, 1, "K"), func() (txn.Result, error) {
		wg.Wait()
		return res, err
	}
}

// seeTx waits until a transaction is staged for a key at a node and returns it.
func seeTx(c *core.Cluster, at int, key string, but ...dsv.TxID) (t dsv.TxID) {
	c.T.Helper()
	seen := map[dsv.TxID]bool{}
	for _, b := range but {
		seen[b] = true
	}
	for range 5000 {
		a, err := c.Nodes[at].Rep.Shards.Fetch(context.Background(), replica.FetchRequest{Path: core.Path("app", key)})
		c.Must(err)
		for _, x := range a.Staged {
			if !seen[x] {
				return x
			}
		}
		time.Sleep(time.Millisecond)
	}
	c.T.Fatal("nothing is staged")
	return t
}
