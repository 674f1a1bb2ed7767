package sim

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/rescue"
	"github.com/dsvault/dsv/internal/setup"
)

// logConfig tells how somebody with the log key reaches a generation of the log from a host.
func (w *world) logConfig(from string, generation int) commitlog.Config {
	top, err := setup.LoadTopology(w.lay.Topology())
	w.must(err)
	cfg, _, err := (&node.Config{Cluster: top.Cluster, Log: top.Log}).LogClient(nil)
	w.must(err)
	cfg.Key, err = identity.ReadKeyFile(w.lay.LogKey())
	w.must(err)
	cfg.Dial, cfg.Incarnation, cfg.Generation, cfg.Logger = w.net.DialFrom(from), dsv.NewIncarnation(), generation, w.log
	return cfg
}

// A command that closes the log breaks off before the control topic. Status names the way on, and that way works.
func TestAHalfClosedLog(t *testing.T) {
	withPartitions(t, 2, func(w *world) {
		ctx := context.Background()
		key, err := setup.OperatorKey(w.lay.OperatorKey(1))
		w.must(err)
		open := w.nodes[0].replica().Config()
		closed := open
		closed.Closed = true
		last, err := closed.Sign(key, open)
		w.must(err)
		l, err := commitlog.Open(ctx, w.logConfig("operator", 0))
		w.must(err)
		for p := range dsv.Partition(2) {
			w.must(rescue.Append(ctx, l, &metapb.Record{Body: &metapb.Record_Config{Config: last}}, p))
		}
		w.must(l.Close())
		time.Sleep(10 * time.Second)
		if alarms := fmt.Sprint(w.status(0).Alarms); !strings.Contains(alarms, "log rebuild --close") {
			w.t.Errorf("alarms: %s", alarms)
		}
		if len(w.status(0).Members[0].MustRun) == 0 {
			w.t.Error("n1 may stop, and might not come back")
		}
		w.must(w.rebuildLog(io.Discard, setup.Rebuilding{Close: true}))
		w.restartFor(30 * time.Second)
		if st := w.status(0); st.State != dsv.Healthy {
			w.t.Errorf("afterwards: %q", st.Why)
		}
	})
}
