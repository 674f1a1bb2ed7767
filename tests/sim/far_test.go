package sim

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/tests/kit/long"
)

var (
	far           = flag.Duration("far", 400*time.Millisecond, "the round trip in TestFarApart")
	farPartitions = flag.Int("far-partitions", 32, "the partitions in TestFarApart")
)

// Two nodes and the operator are at one site, and the others and Kafka at another. No task may take a round trip for each partition
// under one limit of time, nor give up on a node that is only far.
func TestFarApart(t *testing.T) {
	long.Only(t)
	withPartitions(t, *farPartitions, func(w *world) {
		ctx, path := context.Background(), simPath("K1")
		for _, here := range []string{"operator", host(3), host(4)} {
			for _, there := range []string{brokerHost, host(0), host(1), host(2)} {
				w.net.DelayBoth(here, there, *far/2)
			}
		}
		works := func(after string) {
			w.t.Helper()
			w.eventually(5*time.Minute, func() error {
				w.restartFor(5 * time.Second)
				for _, i := range []int{0, 4} {
					c, s, ok := w.session(i)
					if !ok {
						return fmt.Errorf("after %s, n%d does not serve", after, i+1)
					}
					if err := w.write(i, path.NS, dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf(fmt.Append(nil, after, i))}); err != nil {
						return fmt.Errorf("after %s, a write at n%d: %w", after, i+1, err)
					}
					if got, err := c.Secrets.Namespaces(ctx, s, dsv.ListOptions{Limit: 10}); err != nil || len(got.Namespaces) != 1 {
						return fmt.Errorf("after %s, the namespaces at n%d: %v, %w", after, i+1, got, err)
					}
					if st := w.status(i); st.State != dsv.Healthy || len(st.Members[3].MustRun) > 0 {
						return fmt.Errorf("after %s, status at n%d: %q, %q", after, i+1, st.Why, st.Members[3].MustRun)
					}
				}
				return nil
			})
		}
		works("the start")

		tool, key := w.openTool(io.Discard)
		w.must(rekey.Replace(ctx, tool, key, ""))
		w.must(tool.Close())
		works("a new key of the operator")

		var said strings.Builder
		if w.rebuildLog(&said, rebuild.Options{Close: true}) != nil {
			w.t.Fatal(&said)
		}
		works("a new log")

		rep := w.nodes[0].replica()
		p := rep.Partitions.PartitionOf(path.NS)
		w.eventually(10*time.Minute, func() error {
			if _, err := rep.Appender.Barrier(ctx, p); err != nil || rep.Log.LastBegin(p) == rep.Log.FirstOffset() {
				return fmt.Errorf("the log is not trimmed: %w", err)
			}
			return nil
		})
		w.crash(4, true)
		w.start(4)
		works("a new disk")

		if h, err := w.backup(0); err != nil || h.Shortfall() != "" {
			w.t.Errorf("the backup: %q, %v", h.Shortfall(), err)
		}
	})
}
