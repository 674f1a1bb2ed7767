package integration

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/ledger"
	"github.com/dsvault/dsv/tests/kit/long"
)

// cutNode is the node that loses Kafka.
const cutNode = 4

// On Apache Kafka, the long form has three brokers, and their leaders move while the node is cut off.
func TestANodeLosesKafkaAndReturns(t *testing.T) {
	long.Slow(t)
	brokers := onKafka() * long.Choose(1, 3)
	w := ownWorld(t, "cut", 5, func(o *cluster.Options) {
		o.Kafka = brokers
		o.Partitions = long.Choose(0, 3)
		o.CuttableLog = true
	})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var book ledger.Ledger
	for _, restart := range long.Choose([]bool{false}, []bool{false, true}) {
		must(w.CutLog(cutNode))
		if restart {
			must(w.Node(cutNode).Stop())
			must(w.Node(cutNode).Start())
			w.ready(t, cutNode)
		}
		if brokers > 1 {
			_, err := w.Kafka().MoveLeaders(t.Context())
			must(err)
		}
		w.readyFor(t, cutNode, true, false)
		w.keepsUp(t, &book, fmt.Sprint("pulled-", restart))

		load, stop := context.WithCancel(t.Context())
		wait := w.load(load, t, &book, 1, fmt.Sprint("returns-", restart), 4)
		t.Cleanup(wait)
		must(w.HealLog(cutNode))
		healed := time.Now()
		w.readyFor(t, cutNode, true, true)
		t.Logf("it takes writes %v after the end of the cut", time.Since(healed))
		w.putUntilDone(t, &book, cutNode, pathOf(t, "returned", "K"))
		stop()
		wait()
		w.healthy(t)
	}
	w.check(t, &book)

	// Crashed nodes count as no holders until Kafka is back.
	must(w.PauseLog())
	for i := range 3 {
		must(w.Node(i).Kill())
		must(w.Node(i).Start())
	}
	for i := range w.Nodes() {
		w.ready(t, i)
	}
	for i := range w.Nodes() {
		until(t, nodeNo(i)+" reaches all, and says that reads fail", func() error {
			s, err := w.at[i].Status(t.Context())
			if err == nil && (s.Reachable < w.Nodes() || s.State != dsv.Unavailable) {
				err = fmt.Errorf("%s with %d nodes", s.State, s.Reachable)
			}
			return err
		})
		w.readyFor(t, i, false, false)
	}
	must(w.ResumeLog())
	w.readyFor(t, 0, true, true)
}

// putUntilDone writes new values through node i, and returns the first write that is acknowledged.
func (w *world) putUntilDone(t *testing.T, book *ledger.Ledger, i int, p dsv.Path) (e ledger.Write) {
	t.Helper()
	until(t, "a write through "+nodeNo(i), func() error {
		if e = book.Write(t.Context(), w.at[i].Put, p, time.Now().String()); e.Result != ledger.Acknowledged {
			return e.Err
		}
		return nil
	})
	return e
}

// keepsUp checks that strict reads at the cut node return each new version, and logs how long they take.
func (w *world) keepsUp(t *testing.T, book *ledger.Ledger, ns string) {
	var delays []time.Duration
	for i := range long.Choose(10, 200) {
		e := w.putUntilDone(t, book, 0, pathOf(t, fmt.Sprint(ns, "/", i%5), "K"))
		written := time.Now()
		until(t, "a strict read at the cut node", func() error { return book.Read(t.Context(), w.at[cutNode], e.Path) })
		delays = append(delays, time.Since(written))
	}
	slices.Sort(delays)
	t.Logf("from a write to its strict read: median %v, longest %v", delays[len(delays)/2], delays[len(delays)-1])
}
