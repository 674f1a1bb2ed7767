package audit_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/kit/long"
)

// randomKills kills nodes and a following exporter during reads. No two reads share token, secret and gateway, so none
// can hide behind the event of another.
func (w *world) randomKills(t *testing.T) {
	const secrets = 200
	w.store(t, "load", secrets)
	out := filepath.Join(t.TempDir(), "audit.jsonl")
	export := []string{"audit", "export", "--out", out, "--cursor", out + ".cursor"}
	var got sync.Map
	for round := range long.Choose(2, 12) {
		name := fmt.Sprint("load-", round)
		token := w.issue(t, name, "load", "read")
		reading, stop := context.WithCancel(t.Context())
		defer stop()
		exporter := w.Ctl(reading, append(export, "--follow")...)
		must(t, exporter.Start())
		var next atomic.Int64
		var readers sync.WaitGroup
		for range 16 { // So many that their records share writes.
			readers.Go(func() {
				for n := int(next.Add(1)); n < 5*secrets && sleep.For(reading, time.Millisecond); n = int(next.Add(1)) {
					if status, _ := w.call(n%5, token, get("load", n/5)); status == 200 {
						got.Store(fmt.Sprintf("%s K%d n%d", name, n/5, n%5+1), true)
					}
				}
			})
		}
		victims := rand.Perm(5)[:1+round%2]
		for _, node := range victims {
			for at := next.Load() + 20 + rand.Int64N(200); next.Load() < min(at, 5*secrets); {
				time.Sleep(time.Millisecond)
			}
			must(t, w.Node(node).Kill())
		}
		for _, node := range victims {
			must(t, w.Node(node).Start())
		}
		must(t, w.WaitAll(ctx))
		stop()
		readers.Wait()
		if exit, _ := errors.AsType[*exec.ExitError](exporter.Wait()); exit == nil || exit.Exited() {
			t.Fatalf("the exporter has ended by itself: %v", exit)
		}
		w.healthy(t)
	}

	recorded := map[string]bool{}
	for _, e := range w.events(t, dsv.AuditFilter{Namespace: "load", Operation: dsv.AuditRead, Outcome: dsv.AuditOK}) {
		recorded[fmt.Sprint(e.CallerName, " ", e.Key, " ", e.Gateway)] = len(e.Holders) >= 3 && e.Mark == ""
	}
	reads := 0
	for read := range got.Range {
		reads++
		if !recorded[read.(string)] {
			t.Errorf("%s lacks its event, or the records of k holders and its gateway", read)
		}
	}
	if t.Logf("%d reads", reads); reads < 20 {
		t.Error("too few reads have succeeded")
	}
	chains := crypt.Must(w.client.AuditVerify(ctx)).Chains
	w.ctl(t, 0, export...)

	last := map[dsv.NodeID]uint64{}
	for line := range bytes.Lines(crypt.Must(os.ReadFile(out))) {
		var r dsv.AuditRecord
		must(t, json.Unmarshal(line, &r))
		if last[r.Node]++; r.Sequence != last[r.Node] {
			t.Fatalf("the export has record %d of %s in the place of %d", r.Sequence, r.Node, last[r.Node])
		}
	}
	for _, c := range chains {
		if len(c.Problems) > 0 || last[c.Node] < c.Records {
			t.Errorf("%d records are exported of %+v", last[c.Node], c)
		}
	}
}
