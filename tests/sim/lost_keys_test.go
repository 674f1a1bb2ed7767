package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/long"
)

// n1 is off. The others acknowledge a write, are stopped, and get new keys. Kafka loses the write and the keys.
// They must stay up with keys that the log does not name: only they have the write.
func TestKafkaLosesNewKeys(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		t, ctx, path := w.t, context.Background(), simPath("K1")
		w.put(0, path, "old")
		time.Sleep(3 * time.Second)
		w.stopNode(0)
		time.Sleep(3 * time.Second)
		lose := w.fork(w.nodes[1:], true)
		time.Sleep(2 * time.Second)
		w.put(1, path, "new")
		time.Sleep(3 * time.Second)
		for i := 1; i < len(w.nodes); i++ {
			w.stopNode(i)
		}
		tool, key := w.openTool(io.Discard)
		dial := tool.Dial
		tool.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			return dial(ctx, network, strings.Replace(addr, brokerHost+":9092", staleLeaderHost+":9092", 1))
		}
		for _, s := range w.nodes[1:] {
			w.must(rekey.Replace(ctx, tool, key, s.id))
		}
		tool.Close()
		lose()
		for i := range w.nodes {
			w.start(i)
		}
		time.Sleep(20 * time.Second)
		if err := w.nodes[1].replica().Lifecycle.Err(); err != nil {
			t.Fatalf("the process of n2 would end: %v", err)
		}
		if why := fmt.Sprint(w.nodes[1].replica().Health.Check(health.PreventsServing)); !strings.Contains(why, "keys.member") {
			t.Errorf("n2 would serve if Kafka went away, or gives another reason: %s", why)
		}
		var said strings.Builder
		if err := w.rebuildLog(&said, rebuild.Options{Close: true}); err != nil || !strings.Contains(said.String(), "nothing is lost") {
			t.Fatalf("%v\n%s", err, &said)
		}
		w.restartFor(30 * time.Second)
		c, s, ok := w.session(1)
		if !ok {
			t.Fatal("n2 does not serve")
		}
		if got, err := c.Secrets.Get(ctx, s, path, dsv.ReadOptions{}); string(got.Value.Reveal()) != "new" {
			t.Errorf("it reads %q, %v", got.Value.Reveal(), err)
		}
	})
}

// Kafka loses a change that the nodes have read, and the operator has an older copy of his directory. It must not
// sign a second CONFIG for that epoch: nodes would end up with different ones.
func TestAnOlderCopySignsNoSecondConfig(t *testing.T) {
	long.Only(t)
	for lost, want := range map[dsv.NodeID]string{"n5": "lacks a change that n1, n2, n3, n4", "": "is not accepted by n1, n2, n3, n4, n5"} {
		withPartitions(t, 2, func(w *world) {
			older := map[string][]byte{filepath.Join(w.lay.Dir, "log.config"): nil, w.lay.Topology(): nil, w.lay.OperatorKey(2): nil}
			for path := range older {
				text, err := os.ReadFile(path)
				w.must(err)
				older[path] = text
			}
			lose := w.fork(w.nodes, true)
			tool, key := w.openTool(io.Discard)
			dial := tool.Dial
			tool.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				return dial(ctx, network, strings.Replace(addr, brokerHost+":9092", staleLeaderHost+":9092", 1))
			}
			w.must(rekey.Replace(context.Background(), tool, key, lost)) // without a node it replaces the second key of the operator
			tool.Close()
			time.Sleep(5 * time.Second)
			lose()
			time.Sleep(10 * time.Second)
			for path, text := range older {
				w.must(os.WriteFile(path, text, 0o600))
			}
			tool, _ = w.openTool(io.Discard)
			defer tool.Close()
			second, err := setup.OperatorKey(w.lay.OperatorKey(2))
			w.must(err)
			if err := rekey.Replace(context.Background(), tool, second, "n4"); !strings.Contains(fmt.Sprint(err), want) {
				w.t.Errorf("it should say %q: %v", want, err)
			}
		})
	}
}

// Somebody copies the wrong file over a key. The node would not come back from its next start.
func TestAnOverwrittenKeyForbidsARestart(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		for _, name := range []string{"member.key", "log.key", "gossip.key"} {
			path := filepath.Join(w.lay.Node("n2"), name)
			right, err1 := os.ReadFile(path)
			wrong, err2 := os.ReadFile(w.lay.MemberKey("n3"))
			w.must(errors.Join(err1, err2))
			for _, key := range [][]byte{wrong, right} {
				w.must(os.WriteFile(path, key, 0o600))
				time.Sleep(10 * time.Second)
				if why := w.status(1).Members[0].MustRun; (len(why) == 0) != bytes.Equal(key, right) {
					w.t.Errorf("%s is right: %t, and n2 must run: %q", name, bytes.Equal(key, right), why)
				}
				if !bytes.Equal(key, right) && w.rebuildLog(io.Discard, rebuild.Options{Close: true}) == nil {
					w.t.Fatalf("the log was closed, and n2 had to start with a wrong %s", name)
				}
			}
		}
		w.edit(w.lay.NodeConfig("n2"), "w: 4", "w: 5")
		time.Sleep(10 * time.Second)
		if len(w.status(1).Members[0].MustRun) == 0 {
			w.t.Error("n2 may stop, and would end for its quorum")
		}
		w.edit(w.lay.NodeConfig("n2"), "w: 5", "w: 4")

		// A log that is made without --close does not wait for the node. So the node waits, and goes on with reads.
		path := filepath.Join(w.lay.Node("n2"), "log.key")
		right, err1 := os.ReadFile(path)
		wrong, err2 := os.ReadFile(w.lay.MemberKey("n3"))
		w.must(errors.Join(err1, err2, os.WriteFile(path, wrong, 0o600), w.broker.Fake().DeleteTopic("sim.log"), w.broker.Fake().DeleteTopic("sim.control")))
		time.Sleep(15 * time.Second)
		before := w.nodes[1].get()
		if err := w.rebuildLog(io.Discard, rebuild.Options{}); err == nil || w.nodes[1].get() != before {
			w.t.Fatalf("n2 has started again with a wrong key: %v", err)
		}
		w.must(os.WriteFile(path, right, 0o600))
		w.restartFor(30 * time.Second)
		w.put(1, simPath("K1"), "v")
	})
}
