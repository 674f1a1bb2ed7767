package rebuild

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// taking is the output of a node's logger. It is called when the node begins to replace its state.
type taking func()

func (f taking) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "takes the state") {
		f()
	}
	return len(b), nil
}

// Each node is behind in some partition, so all of them replace a state. The new log is lost meanwhile.
func TestNewLogLostWhileAllLoadItsSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k, ctx := newApart(t), core.Path("app", "K"), t.Context()
		var settings []*metapb.Chunk
		a.Must(a.reports()[4].source.Rows(ctx, recovery.Snapshot, commitlog.Control, func(p *metapb.Chunk) error { settings = append(settings, p); return nil }))
		a.AppendBarrier(commitlog.Control)
		time.Sleep(time.Second)
		for i := range 4 {
			a.CutLog(i)
		}
		_, err := a.Nodes[4].Put(k, "v") // only n5 has read this
		a.Must(err)
		a.stopAll()
		for _, p := range settings { // and only n5 has not read the last record of the control topic
			a.Must(state.AddChunk(ctx, a.Nodes[4].Store, commitlog.Control, p))
		}
		a.fillLog(a.reports(), 0)
		var all sync.WaitGroup
		lost := make(chan struct{})
		for _, n := range a.Nodes {
			all.Go(func() { _ = a.follow(n, slog.NewTextHandler(taking(func() { <-lost }), nil)) })
		}
		time.Sleep(time.Minute)
		a.Must(a.Broker.Fake().DeleteTopic("test.log.1"))
		a.Must(a.Broker.Fake().DeleteTopic("test.control.1"))
		close(lost)
		all.Wait()
		nodes := a.reports()
		if got := a.taken(nodes, true); strings.HasPrefix(got, "refused") {
			t.Fatalf("%s\nn1: %v", got, nodes[0].err)
		}
		a.makeLog(nodes, 1)
		for _, n := range a.Nodes {
			n.Start()
		}
		time.Sleep(time.Minute)
		if got := a.read(0, k); got != "v" {
			t.Errorf("n1 reads %q", got)
		}
		_, err = a.Nodes[1].Put(k, "w")
		a.Must(err)
	})
}

// Kafka has lost a write that only n5 had read, and the others have read another write in its place.
// The operator is told to add --trust to keep the changes of n5. Then they must not be dropped.
func TestTrustIsNeverIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApart(t)
		time.Sleep(time.Second)
		a.snap(4)
		lost := a.Begin("app", core.Op{Kind: metapb.OpKind_PUT, Key: "FIRST", Value: "v"}).PrepareAt(0, 1, 2, 3).CommitRecord()
		_, err := a.Nodes[0].Put(core.Path("app", "SECOND"), "v")
		a.Must(err)
		time.Sleep(time.Second)
		for i := range 4 {
			a.snap(i)
		}
		nodes := a.honest(0, 1, 2, 3)
		nodes[4] = a.node(4, a.edit(func(tx store.Txn) error {
			head, err := meta.ReadHead(tx, 0)
			a.Must(err)
			run := meta.NewApplier(tx)
			lost.Version = 1
			_, err = run.Apply(meta.Input{Offset: head.Offset + 1, AppendTime: head.AppendTime, Record: lost})
			a.Must(err)
			return run.Flush()
		}))
		if got := a.taken(nodes, false); !strings.Contains(got, "n5 has changes") || !strings.Contains(got, "--trust NODE") {
			t.Fatal(got)
		}
		a.tool.trust = []string{"n5"}
		if got := a.taken(nodes, true); !strings.HasPrefix(got, "refused") {
			t.Errorf("with --trust n5 it takes %s, and says:\n%s", got, a.said)
		}
		if got := a.taken(append(a.honest()[:4], nodes[4]), true); got != "n5" {
			t.Errorf("with the others stopped: %s", got)
		}
	})
}

// Only the trusted node has the last write, and its connection breaks once.
func TestTrustOutlastsABrokenConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := stopApart(t)
		nodes := a.honest(0, 1, 2, 3)
		nodes[4] = a.node(4, a.dropTail())
		nodes[4].source, a.tool.trust = &lateSource{nodes[4].source.(*recovery.Source), 1}, []string{"n5"}
		if got := a.taken(nodes, true); got != "n5" && !strings.HasPrefix(got, "refused") {
			t.Errorf("with --trust n5 it takes %s, and says:\n%s", got, a.said)
		}
	})
}
