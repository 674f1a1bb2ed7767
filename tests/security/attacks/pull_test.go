package main

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// forgeries change a record, given the bodies of the two last records in the log. They keep all signatures valid, and
// the offset and the digests as they were.
var forgeries = map[string]func(rec *wire.LogRecord, first, second []byte){
	"omit":     func(rec *wire.LogRecord, _, _ []byte) { rec.Body = nil },
	"backdate": func(rec *wire.LogRecord, _, _ []byte) { rec.AppendTimeUs -= 1000 },
	"reorder": func(rec *wire.LogRecord, first, second []byte) {
		if string(rec.Body) == string(first) {
			rec.Body = second
		} else {
			rec.Body = first
		}
	},
}

// missTwoWrites cuts a node from Kafka, and writes twice. The liars will all send it the same forgery.
func missTwoWrites(c *core.Cluster, victim int, forgery string, liars []*core.Node) {
	c.ExchangeInfo(3)
	c.CutLog(victim)
	for _, value := range []string{"first", "second"} {
		time.Sleep(10 * time.Millisecond)
		_, err := c.Nodes[0].Put(core.Path("app", "K"), value)
		c.Must(err)
	}
	log := c.Records(0)
	forge := func(rec *wire.LogRecord) { forgeries[forgery](rec, log[len(log)-2].Body, log[len(log)-1].Body) }
	lieInPulls(liars, func(answer []byte) []byte { return inspect.EditPulled(answer, forge) })
}

func lieInPulls(liars []*core.Node, lie func(answer []byte) []byte) {
	for _, liar := range liars {
		liar.AlterResponse.Set(func(kind byte, answer []byte) []byte {
			if kind != core.KindPull {
				return answer
			}
			return lie(answer)
		})
	}
}

// With k liars the forgery must succeed, which shows that nothing but the votes has stopped it.
func TestLiarsCannotForgePulledRecords(t *testing.T) {
	for forgery := range forgeries {
		for liars, want := range map[int]string{1: "has the true state", 2: "lags", 3: "has a false state"} {
			t.Run(fmt.Sprint(liars, " ", forgery), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := core.New(t, core.Options{})
					victim := c.Nodes[4].Rep
					missTwoWrites(c, 4, forgery, c.Nodes[:liars])
					before := victim.Partitions.Applied(0)
					c.ExchangeInfo(3)
					got := "has a false state"
					switch {
					case victim.Partitions.Applied(0) == before:
						got = "lags"
					case victim.Partitions.Head(0).Digest == c.Nodes[0].Rep.Partitions.Head(0).Digest:
						got = "has the true state"
					}
					if got != want {
						t.Errorf("the node %s, want: it %s", got, want)
					}
				})
			})
		}
	}
}

func TestASpareAddsNoVoteToLiars(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Nodes: 6})
		var holders []int
		var spare *core.Node
		for i, n := range c.Nodes {
			if n.Rank(core.Path("app", "K").NS) < 0 {
				spare = n
			} else {
				holders = append(holders, i)
			}
		}
		victim := c.Nodes[holders[4]].Rep
		missTwoWrites(c, holders[4], "omit", []*core.Node{spare, c.Nodes[holders[0]], c.Nodes[holders[1]]})
		before := victim.Partitions.Applied(0)
		c.ExchangeInfo(5)
		if victim.Partitions.Applied(0) != before {
			t.Error("the node has applied a record with two votes")
		}
	})
}

func TestANodeThatLiarsStallLeavesTheLoadBalancer(t *testing.T) {
	for reason, lie := range map[string]func([]byte) []byte{
		"too few other nodes": func([]byte) []byte { return nil },
		"differ": func(answer []byte) []byte {
			return inspect.EditPulled(answer, func(rec *wire.LogRecord) { rec.Epoch++ })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := core.New(t, core.Options{})
			lieInPulls(c.Nodes[:2], lie)
			c.CutLog(4)
			c.AppendBarrier(0)
			c.ExchangeInfo(15)
			if err := c.Nodes[4].Rep.Health.Check(health.FailsReadiness); !strings.Contains(fmt.Sprint(err), reason) {
				t.Errorf("its readiness fails for %v, want %q", err, reason)
			}
		})
	}
}

func TestForgedGossipOnlyStartsPulls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		victim := c.Nodes[4]
		pulls := make(chan struct{}, 1000)
		c.Nodes[0].OnRequest.Set(func(kind byte, _ []byte) {
			if kind == core.KindPull {
				pulls <- struct{}{}
			}
		})
		work := func() {
			for i := range 5 {
				_, err := victim.Put(core.Path("app", "K"), fmt.Sprint(i))
				c.Must(err)
				c.ExchangeInfo(3)
				c.Must(victim.Rep.Health.Check(health.FailsReadiness, health.StallsWrites, health.LogThroughPeers))
			}
		}
		work()
		if len(pulls) > 0 {
			t.Fatal("a healthy cluster pulls")
		}
		for _, id := range c.Members() {
			victim.Rep.Gossip.ObserveProgress(id, []*wire.Progress{{Offset: dsv.LogPlaces - 1, ReadsKafka: true}, {Partition: 77}})
		}
		work()
		if len(pulls) == 0 {
			t.Error("gossip has started no pull")
		}
	})
}
