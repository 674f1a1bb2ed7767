package sim

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/long"
)

// onLine calls a function with each line that the tool says.
type onLine func(string)

func (f onLine) Write(b []byte) (int, error) { f(string(b)); return len(b), nil }

// hideTopics writes "old" to K1, and has Kafka hide the topics until the nodes take them for gone.
func (w *world) hideTopics() (show func()) {
	w.put(0, simPath("K1"), "old")
	time.Sleep(2 * time.Second)
	show = faults.HideTopics(w.broker)
	time.Sleep(10 * time.Second)
	return show
}

// Kafka hides the topics, the operator rebuilds the log, and the old topics show again once the nodes have sent their snapshots.
// Nobody has closed them. Whatever a node acknowledges from then on must be there in the end.
func TestNoWriteIsLostBetweenTwoLogs(t *testing.T) {
	long.Only(t)
	restart := func(n int) func(*world) {
		return func(w *world) {
			for i := range n {
				w.stopNode(i)
				w.start(i)
				time.Sleep(5 * time.Second)
			}
		}
	}
	nothing := func(*world) {}
	for name, c := range map[string]struct {
		before, filled func(*world) // the command; once the new log is complete
		newest         bool
	}{
		"four have started without topics": {restart(4), nothing, false},
		"one is not asked":                 {func(w *world) { w.net.CutBoth("operator", host(0)) }, nothing, true},
		"one is restarted by hand":         {nothing, func(w *world) { w.stopNode(0); w.start(0) }, false},
		"all restart, and cannot read the new log": {nothing, func(w *world) {
			time.AfterFunc(time.Minute, faults.DenyTopic(w.broker, "sim.control.1"))
			restart(5)(w)
		}, false},
		"Kafka is away at their restart": {nothing, func(w *world) {
			time.Sleep(10 * time.Second)
			w.cutLog()
			w.restartFor(45 * time.Second)
			w.healLog()
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			withTLS(t, func(w *world) {
				path, last := simPath("K1"), "old"
				show := w.hideTopics()
				c.before(w)
				filled, done := make(chan struct{}), make(chan error, 1)
				tool, key := w.openTool(onLine(func(line string) {
					switch {
					case strings.Contains(line, "n5  has its state ready"):
						show()
					case strings.Contains(line, "writing into the new topics"):
						time.Sleep(6 * time.Second) // a snapshot of some size
					case strings.Contains(line, "the new topics are complete"):
						close(filled)
					}
				}))
				defer func() { _ = tool.Close() }()
				go func() { done <- rebuild.Run(context.Background(), tool, key, rebuild.Options{Newest: c.newest}) }()
				for i := 0; w.nodes[0].replica() == nil || w.nodes[0].replica().Log.Generation() == 0; i++ {
					select {
					case <-filled:
						filled = nil
						c.filled(w)
					case <-time.After(300 * time.Millisecond):
					}
					value := fmt.Sprint("v", i)
					if _, _, serves := w.session(0); serves && w.nodes[0].replica().Log.Generation() == 0 && w.write(0, path.NS, dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte(value))}) == nil {
						last = value
					}
					if w.restartEnded(); i == 1000 {
						w.t.Fatal("n1 does not follow the new log")
					}
				}
				w.restartFor(90 * time.Second)
				w.must(<-done)
				w.mustRead(1, "K1", last)
			})
		})
	}
}

// A backup promises nothing about the log, so its node goes on when the topics show again.
func TestABackupWhileTopicsAreHidden(t *testing.T) {
	withTLS(t, func(w *world) {
		show := w.hideTopics()
		_, err := w.backup(0)
		w.must(err)
		show()
		time.Sleep(15 * time.Second)
		w.put(0, simPath("K1"), "new")
	})
}

// The topics show again, and a write is acknowledged, after the nodes have sent their snapshots and before they leave the log.
func TestARebuildNoticesThatTheNodesHaveGoneOn(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		show := w.hideTopics()
		err := w.rebuildLog(&trigger{on: "n5  has its state ready", f: func() {
			show()
			time.Sleep(10 * time.Second)
			w.put(0, simPath("K1"), "new")
		}}, rebuild.Options{})
		if err == nil || !strings.Contains(err.Error(), "run this again") {
			w.t.Fatal(err)
		}
		w.must(w.rebuildLog(io.Discard, rebuild.Options{}))
		w.restartFor(10 * time.Second)
		w.mustRead(1, "K1", "new")
	})
}

// A request to leave the first log is held up on its way, and arrives when another run has made the next log.
func TestALateRequestToLeave(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.must(w.broker.Fake().DeleteTopic("sim.log"))
		time.Sleep(10 * time.Second)
		var late atomic.Bool
		tool, key := w.openTool(onLine(func(line string) { late.Store(strings.Contains(line, "nothing is lost")) }))
		dial, held, done := tool.Dial, make(chan struct{}), make(chan error, 1)
		tool.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == host(0)+":8400" && late.CompareAndSwap(true, false) {
				_ = tool.Close() // the other run has a copy of the directory
				close(held)
				time.Sleep(time.Minute)
			}
			return dial(ctx, network, addr)
		}
		go func() { done <- rebuild.Run(context.Background(), tool, key, rebuild.Options{}) }()
		<-held
		w.must(w.rebuildLog(io.Discard, rebuild.Options{}))
		if <-done == nil {
			w.t.Error("both runs have made a log")
		}
		w.put(0, simPath("K1"), "new")
	})
}

// The same request arrives when n1 has changed to the next log, and has read nothing of it yet.
func TestARequestToLeaveBetweenTwoLogs(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		member := w.nodes[0].replica().Partitions.Config().KeyOf("n1")
		w.must(w.broker.Fake().DeleteTopic("sim.log"))
		time.Sleep(10 * time.Second)
		tool, key := w.openTool(io.Discard)
		_ = rebuild.Run(context.Background(), tool, key, rebuild.Options{}) // it waits in vain: nobody restarts the nodes yet
		w.must(tool.Close())
		w.net.DelayBoth(host(0), brokerHost, 50*time.Millisecond)
		go w.restartEnded()
		for r := w.nodes[0].replica(); r == nil || r.Log.Generation() == 0; r = w.nodes[0].replica() {
			time.Sleep(10 * time.Millisecond)
		}
		late := w.askAsAdmin(0)
		late.Author, late.Key, late.Member = auth.Operator, key, member
		_, _ = late.Leave(context.Background(), 0) // the node may have no report yet
		w.restartFor(time.Minute)
		w.put(0, simPath("K1"), "new")
	})
}

// n5 is behind, and uses up its time for the rows that the command compares. It must still be asked to leave the log.
func TestASlowNodeLeavesTheLog(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "old")
		time.Sleep(2 * time.Second)
		w.stopNode(4)
		w.withoutPulls(func() { w.put(0, simPath("K1"), "new") })
		w.must(w.broker.Fake().DeleteTopic("sim.log"))
		w.start(4)
		time.Sleep(20 * time.Second)
		var dials atomic.Int32 // to n5, once it has sent its snapshot
		dials.Store(-1000)
		tool, key := w.openTool(&trigger{on: "n5  has its state", f: func() { dials.Store(0) }})
		defer func() { _ = tool.Close() }()
		dial, done := tool.Dial, make(chan error, 1)
		tool.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := dial(ctx, network, addr)
			if err == nil && addr == host(4)+":8400" && dials.Add(1) == 2 {
				c = &stalling{Conn: c}
			}
			return c, err
		}
		began := time.Now()
		go func() { done <- rebuild.Run(context.Background(), tool, key, rebuild.Options{Newest: true}) }()
		for len(done) == 0 {
			w.restartFor(time.Second)
		}
		if err := <-done; err != nil || time.Since(began) < 5*time.Minute {
			w.t.Fatalf("after %v: %v", time.Since(began), err)
		}
		w.mustRead(4, "K1", "new")
	})
}

// stalling is a connection that brings nothing for over five minutes, after the handshake of TLS.
type stalling struct {
	net.Conn
	reads int
}

func (c *stalling) Read(b []byte) (int, error) {
	if c.reads++; c.reads == 3 {
		time.Sleep(310 * time.Second)
	}
	return c.Conn.Read(b)
}
