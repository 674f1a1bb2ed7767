package sim

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"io"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/long"
)

// rivals returns the first CONFIG, and the two that another directory signs to close the first log and to begin the next: after a
// practice restore, with other member keys, or in a rebuild that broke off.
func (w *world) rivals(top setup.Topology, restored bool) []*metapb.Config {
	b, _ := base64.StdEncoding.DecodeString(top.Config)
	one := new(metapb.Config)
	w.must(proto.Unmarshal(b, one))
	first, _ := meta.Accept(meta.Config{}, one)
	key, err := setup.OperatorKey(w.lay.OperatorKey(2))
	w.must(err)
	closed := first
	closed.Closed = true
	two, err := closed.Sign(key, first)
	w.must(err)
	next := closed
	next.Generation, next.Starts = 1, nil
	for range next.Partitions + 1 {
		next.Starts = append(next.Starts, meta.LogStart{Next: 1})
	}
	if restored {
		next.MemberKeys = nil
		for range next.Members {
			pub, _, _ := ed25519.GenerateKey(nil)
			next.MemberKeys = append(next.MemberKeys, pub)
		}
	}
	three, err := next.Sign(key, closed)
	w.must(err)
	return []*metapb.Config{one, two, three}
}

// An attacker with the log key copies them into one partition of the next log. That run must fail, and the next one repair all.
func TestARivalOfTheFirstConfigSpoilsOnlyOneRebuild(t *testing.T) {
	long.Only(t)
	for _, p := range []dsv.Partition{1, commitlog.Control} {
		for _, restored := range []bool{true, false} {
			t.Run(fmt.Sprint(p, restored), func(t *testing.T) {
				withPartitions(t, 2, func(w *world) {
					ctx := context.Background()
					w.put(0, simPath("K1"), "v")
					top, err := setup.LoadTopology(w.lay.Topology())
					w.must(err)
					cfg := w.logConfig("thief", 1)
					said := &trigger{on: "has closed the log", f: func() {
						l, err := commitlog.Open(ctx, cfg)
						w.must(err)
						defer l.Close()
						for _, c := range w.rivals(top, restored) {
							w.must(recovery.Append(ctx, l, &metapb.Record{Body: &metapb.Record_Config{Config: c}}, p))
						}
					}}
					if w.rebuildLog(said, rebuild.Options{Close: true}) == nil {
						w.t.Fatalf("the spoiled log counts:\n%s", said)
					}
					w.restartFor(10 * time.Second)
					w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true}))
					w.restartFor(10 * time.Second)
					w.put(0, simPath("K1"), "later")
				})
			})
		}
	}
}
