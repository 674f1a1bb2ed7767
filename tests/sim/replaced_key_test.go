package sim

import (
	"context"
	"encoding/base64"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
	"google.golang.org/protobuf/proto"
)

type trigger struct {
	strings.Builder
	mu sync.Mutex
	on string
	f  func()
}

func (h *trigger) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f := h.f; f != nil && strings.Contains(string(b), h.on) {
		h.f = nil
		f()
	}
	return h.Builder.Write(b)
}

// replaceCompromisedKey replaces the second key, and returns what its attacker does: two records in the control topic of a later log.
func replaceCompromisedKey(w *world) func(generation int, makeTopics bool, level format.Level) {
	ctx := context.Background()
	compromised, err := setup.OperatorKey(w.lay.OperatorKey(2))
	w.must(err)
	tool, key := w.openTool(io.Discard)
	w.must(rekey.Replace(ctx, tool, key, ""))
	tool.Close()
	time.Sleep(3 * time.Second)
	top, err := setup.LoadTopology(w.lay.Topology())
	w.must(err)
	b, _ := base64.StdEncoding.DecodeString(top.Config)
	one := new(metapb.Config)
	w.must(proto.Unmarshal(b, one))
	first, _ := meta.Accept(meta.Config{}, one)
	return func(generation int, makeTopics bool, level format.Level) {
		cfg := w.logConfig("thief", generation)
		if makeTopics {
			w.must(commitlog.Init(ctx, cfg))
		}
		l, err := commitlog.Open(ctx, cfg)
		w.must(err)
		defer l.Close()
		fork := first
		fork.Level, fork.Software = level, "dsv 9.9"
		two, err := fork.Sign(compromised, first)
		w.must(err)
		for _, pb := range []*metapb.Config{one, two} {
			w.must(recovery.Append(ctx, l, &metapb.Record{Body: &metapb.Record_Config{Config: pb}}, commitlog.Control))
		}
	}
}

func TestAReplacedKeyBlocksNoLaterRebuild(t *testing.T) {
	long.Only(t)
	for name, level := range map[string]format.Level{"control": format.Newest, "level99": 99} {
		t.Run(name, func(t *testing.T) {
			withTLS(t, func(w *world) {
				w.put(0, core.Path("app", "K"), "v")
				attack := replaceCompromisedKey(w)
				said := &trigger{on: "has closed the log", f: func() { attack(1, false, level) }}
				w.t.Log("first run:", w.rebuildLog(said, rebuild.Options{Close: true}))
				// The attacker does nothing more. docs/design/threats-keys.md: run it again with --close.
				var err error
				for _, how := range []rebuild.Options{{Close: true}, {Close: true, Newest: true}} {
					time.Sleep(time.Minute)
					if err = w.rebuildLog(said, how); err == nil {
						break
					}
					w.t.Errorf("again %+v: %v", how, err)
				}
			})
		})
	}
}

// The attacker reads the CONFIG that makes the log in a data partition, and signs it behind a history of his own in the control topic.
func TestARebuildAfterASplicedHistory(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		ctx := context.Background()
		w.put(0, core.Path("app", "K"), "v")
		compromised, err := setup.OperatorKey(w.lay.OperatorKey(2))
		w.must(err)
		replaceCompromisedKey(w)
		cfg := w.logConfig("thief", 1)
		done := make(chan struct{})
		said := &trigger{on: "has closed the log", f: func() {
			l, err := commitlog.Open(ctx, cfg)
			w.must(err)
			go func() {
				defer close(done)
				defer l.Close()
				var all []*metapb.Config
				_ = recovery.Read(ctx, l, time.Minute, func(r commitlog.Record, m *metapb.Record) (bool, error) {
					if r.Partition == 0 && m.GetConfig() != nil {
						all = append(all, m.GetConfig())
					}
					return len(all) == 4, nil
				})
				first, _ := meta.Accept(meta.Config{}, all[0])
				f2 := first
				p2, _ := f2.Sign(compromised, first)
				f3 := f2
				p3, _ := f3.Sign(compromised, f2)
				doc := all[3].GetDocument()
				p4 := &metapb.Config{Document: doc, Signature: proof.Sign(compromised, proof.Config, first.ClusterID, f3.Sum[:], doc)}
				for _, pb := range []*metapb.Config{p2, p3, p4} {
					_ = recovery.Append(ctx, l, &metapb.Record{Body: &metapb.Record_Config{Config: pb}}, commitlog.Control)
				}
			}()
		}}
		tool, key := w.openTool(said)
		dial := tool.Dial
		tool.Dial = func(c context.Context, n, a string) (net.Conn, error) {
			time.Sleep(20 * time.Millisecond)
			return dial(c, n, a)
		}
		w.t.Log("first:", rebuild.Run(ctx, tool, key, rebuild.Options{Close: true}))
		tool.Close()
		<-done
		w.t.Log(said.String())
		if err := w.rebuildLog(said, rebuild.Options{Close: true}); err != nil {
			w.t.Error("again:", err)
			w.must(os.Remove(w.lay.Dir + "/log.config"))
			w.t.Log("without log.config:", w.rebuildLog(said, rebuild.Options{Close: true}))
		}
	})
}

// An attacker with a compromised key has been first in one partition. His key is replaced all the same, and the operator is told of him.
func TestAThiefsConfigInOnePartition(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		ctx := context.Background()
		compromised, err := setup.OperatorKey(w.lay.OperatorKey(2))
		w.must(err)
		now := w.nodes[0].replica().Partitions.Config()
		next := now
		next.Salt = make([]byte, 16)
		pb, err := next.Sign(compromised, now)
		w.must(err)
		l, err := commitlog.Open(ctx, w.logConfig("thief", 0))
		w.must(err)
		defer l.Close()
		w.must(recovery.Append(ctx, l, &metapb.Record{Body: &metapb.Record_Config{Config: pb}}, 0))
		time.Sleep(10 * time.Second)
		tool, key := w.openTool(io.Discard)
		defer tool.Close()
		if err := rekey.Replace(ctx, tool, key, ""); err == nil || !strings.Contains(err.Error(), "somebody used an operator key") {
			w.t.Error(err)
		}
		time.Sleep(5 * time.Second)
		if w.nodes[0].replica().Partitions.ConfigOf(commitlog.Control).HasOperator(compromised) {
			w.t.Error("the stolen key counts")
		}
	})
}
