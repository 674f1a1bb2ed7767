package endtoend

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/e2etest"
)

// One liar neither stops a write, nor changes what it does.
func TestWritesBesideALiar(t *testing.T) {
	s := shared(t)
	honest := s.honest(t)
	begins := func(edit func(*e2e.BeginResponse)) behavior {
		return edits(func(_ exchange, b *e2e.BeginResponse, _ [][]byte) { edit(b) })
	}
	acks := func(edit func(*metapb.Ack)) behavior {
		return edits(func(_ exchange, a *metapb.Ack, _ [][]byte) { edit(a) })
	}
	for step, lies := range map[string]map[string]behavior{
		e2e.PathBegin: {
			"a time far ahead":    begins(func(b *e2e.BeginResponse) { b.T0 += 1000 * meta.MaxSkew }),
			"a negative time":     begins(func(b *e2e.BeginResponse) { b.T0 = -1000 * meta.MaxSkew }),
			"a limit on versions": begins(func(b *e2e.BeginResponse) { b.Basis.Inherited = &metapb.Limits{MaxVersions: 1} }),
			"an impossible limit": begins(func(b *e2e.BeginResponse) { b.Basis.Inherited = &metapb.Limits{MaxVersions: 1 << 31} }),
			"no known version":    begins(func(b *e2e.BeginResponse) { b.Basis.Known = nil }),
			"a version far ahead": begins(func(b *e2e.BeginResponse) { b.Basis.Known = map[int]uint64{0: 99} }),
			"a refusal to begin":  s.refuses(dsv.KindDenied, dsv.CodeDenied),
		},
		e2e.PathPrepare: {
			"a false signature":  s.falseAck(),
			"a short store id":   acks(func(a *metapb.Ack) { a.StoreId = a.StoreId[:len(a.StoreId)/2] }),
			"another rank":       acks(func(a *metapb.Ack) { a.Holder = 3 }),
			"a huge proof":       acks(func(a *metapb.Ack) { a.Path = make([]byte, 1<<16) }),
			"a refusal to stage": s.refuses(dsv.KindInvalid, dsv.CodeInvalid),
		},
	} {
		for name, lie := range lies {
			t.Run(name, func(t *testing.T) {
				t.Parallel() // Holders wait before they refuse.
				path := newPath()
				put(t, honest, path, "first")
				put(t, s.deceived(t, 1, lie, step), path, "second")
				wantValue(t, honest, path, 2, "second")
				first := &dsv.ReadOptions{Version: 1}
				_, err := honest.Get(t.Context(), path, first)
				must(t, err)

				_, err = s.deceived(t, 1, lie, step).Destroy(t.Context(), path, []uint64{1}, nil)
				must(t, err)
				if _, err := honest.Get(t.Context(), path, first); dsv.KindOf(err) != dsv.KindGone {
					t.Errorf("after its destroy, a read of the version gives %v", err)
				}
				wantValue(t, honest, path, 2, "second")
			})
		}
	}
}

// falseAck acknowledges a prepare request, and stores nothing.
func (s *site) falseAck() behavior {
	return s.says(http.StatusOK, e2e.Encode(&metapb.Ack{StoreId: make([]byte, 32), Signature: make([]byte, 64), Size: 1}))
}

// transactionOf returns the id in a request to commit, or for an outcome.
func transactionOf(x exchange) dsv.TxID {
	var outcome e2e.Outcome
	parts := crypt.Must(e2etest.Decode(x.body, &outcome))
	if x.URL.Path == e2e.PathOutcome {
		return crypt.Must(dsv.ParseTxID(outcome.Operation))
	}
	return meta.DecodePrepare(parts[0]).Tx
}

// k-1 liars invent an outcome, and append COMMIT or withhold it. The write takes effect once, and the client says so.
func TestOutcomesBesideLiars(t *testing.T) {
	s := shared(t)
	honest, h := s.honest(t), newHand(t, s.View, s.pinned.Token)
	ns := newPath().NS.String()
	reports := func(status meta.TxStatus) behavior {
		status.Caller = h.author
		status.Namespace = ns
		return func(x exchange) e2etest.Reply {
			return s.says(http.StatusOK, e2e.Encode(e2e.Verdict{Tx: transactionOf(x), Status: status}))(x)
		}
	}
	results := []*metapb.OpResult{{Key: "KEY", Kind: metapb.OpKind_CREATE, Version: 7}}
	committed := reports(meta.TxStatus{State: meta.TxCommitted, Results: results})
	for name, withholds := range map[string]behavior{
		"committed":   committed,
		"rejected":    reports(meta.TxStatus{State: meta.TxRejected, Code: dsv.CodeExists, FailedOp: 1}),
		"expired":     reports(meta.TxStatus{State: meta.TxExpired}),
		"invalid":     s.refuses(dsv.KindInvalid, dsv.CodeInvalid),
		"unavailable": s.refuses(dsv.KindUnavailable, dsv.CodeWriteQuorum),
	} {
		appends := func(x exchange) e2etest.Reply {
			x.truth()
			return withholds(x)
		}
		for key, lie := range map[string]behavior{name + "-withheld": withholds, name + "-appended": appends} {
			t.Run(key, func(t *testing.T) {
				path := crypt.Must(dsv.ParsePath(ns, key))
				c := s.deceived(t, five.K-1, lie, e2e.PathCommit, e2e.PathOutcome)
				if written, err := c.Create(t.Context(), path, secret("value"), nil); err != nil || written.Version != 1 {
					t.Fatalf("wrote version %d: %v", written.Version, err)
				}
				wantValue(t, honest, path, 1, "value")
			})
		}
	}
	c := s.deceived(t, five.K, committed, e2e.PathCommit, e2e.PathOutcome)
	if written := put(t, c, crypt.Must(dsv.ParsePath(ns, "KEY")), "value"); written.Version != 7 {
		t.Errorf("k liars must succeed: %+v", written)
	}
}

// Whoever has COMMIT can append it later, so no refusal may make the client say that nothing took effect.
func TestAWithheldCommitLeavesTheOutcomeUnknown(t *testing.T) {
	s := shared(t)
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	var commit atomic.Pointer[[]byte]
	var refusals atomic.Int32
	withholds := func(x exchange) e2etest.Reply {
		commit.Store(&x.body)
		if int(refusals.Add(1)) > five.N {
			giveUp()
		}
		return s.refuses(dsv.KindUnavailable, dsv.CodeWriteQuorum)(x)
	}
	path := newPath()
	_, err := s.deceived(t, five.N, withholds, e2e.PathCommit).Create(ctx, path, secret("late"), nil)
	if dsv.KindOf(err) != dsv.KindUnknownOutcome {
		t.Fatalf("the client says: %v", err)
	}
	must(t, newHand(t, s.View, s.pinned.Token).call("n1", e2e.PathCommit, *commit.Load(), new(e2e.Verdict)))
	wantValue(t, s.honest(t), path, 1, "late")
}

// The transaction's id names a node as gateway. That node can abort only the prepared writes of ordinary callers.
func TestTheGatewayCannotAbort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		c.Protect(prefix)
		time.Sleep(time.Second) // The nodes apply the CONFIG.
		for ns, endToEnd := range map[string]bool{prefix: true, "ordinary": false} {
			write := c.Begin(ns, core.Op{Kind: metapb.OpKind_CREATE, Key: "KEY", Value: "value"})
			prepare := write.PrepareRequest(1)
			if endToEnd {
				prepare.EndToEnd = true
				prepare.Account = "token:0000000000000000"
			}
			_, err := c.Nodes[1].Holder.Prepare(t.Context(), prepare)
			must(t, err)
			if err := write.Abort(1); (dsv.KindOf(err) == dsv.KindDenied) != endToEnd {
				t.Errorf("an abort in %s gives %v", ns, err)
			}
		}
	})
}

// The holders have lost the client's staged shards, as new stores would. Another caller then commits under its id.
func TestAnotherWriteUnderTheSameID(t *testing.T) {
	s := shared(t)
	other, err := s.EndToEnd(t.Context())
	must(t, err)
	rival := newHand(t, s.View, other.Token)
	path := newPath()
	var reuse sync.Once
	var reused atomic.Bool
	lie := func(x exchange) e2etest.Reply {
		if x.URL.Path == e2e.PathPrepare && !reused.Load() {
			return s.falseAck()(x)
		}
		reuse.Do(func() {
			var commit e2e.Commit
			prepare := meta.DecodePrepare(crypt.Must(e2etest.Decode(x.body, &commit))[0])
			d := draft{path: path, tx: prepare.Tx, preimage: commit.Preimage, gateway: dsv.NodeID(prepare.Msg.GetGateway())}
			if err := rival.write(rival.seal(d, "theirs")); err != nil {
				t.Error(err)
			}
			reused.Store(true)
		})
		return x.truth()
	}
	put(t, s.deceived(t, five.N, lie, e2e.PathPrepare, e2e.PathCommit), path, "ours")
	wantValue(t, s.honest(t), path, 2, "ours")
}
