package sim

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A key of the operator was replaced long ago. Then log.config is deleted, as log rebuild and its runbook ask in some cases.
func TestTheFingerprintOutlastsLogConfig(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		var said strings.Builder
		w.put(0, core.Path("app", "K"), "v")
		tool, key := w.openTool(&said)
		w.must(rekey.Replace(context.Background(), tool, key, ""))
		w.must(tool.Close())
		before, err := custodian.ReadCluster(w.lay.CustodianCluster())
		w.must(err)
		time.Sleep(30 * time.Second)
		w.must(w.broker.Fake().DeleteTopic("sim.log"))
		w.must(w.broker.Fake().DeleteTopic("sim.control"))
		time.Sleep(30 * time.Second)
		w.must(os.Remove(filepath.Join(w.lay.Dir, "log.config")))
		said.Reset()
		w.must(w.rebuildLog(&said, rebuild.Options{}))
		after, err := custodian.ReadCluster(w.lay.CustodianCluster())
		w.must(err)
		if after.Fingerprint != before.Fingerprint || after.Fingerprint == "" {
			w.t.Errorf("people/cluster.yaml had %q, and has %q after a rebuild that said:\n%s", before.Fingerprint, after.Fingerprint, &said)
		}
	})
}
