package rebuild

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
)

// The replacement is active in the control topic. Before the same command reads it back, an attacker with the
// replaced key empties the topic and writes a forged history.
func TestAttackerBetweenAppendAndRead(t *testing.T) {
	l, ctx := setuptest.Begin(t), t.Context()
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	compromised, err := setup.OperatorKey(l.OperatorKey(2))
	setuptest.Must(t, err)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	forged, err := configlog.Open(ctx, setuptest.View(t, l, io.Discard), "thief", nil)
	setuptest.Must(t, err)
	defer forged.Close()
	first := forged.Found.Config
	fork := first
	fork.Operators = [][]byte{first.Operators[0], setuptest.Public(identity.NewKey())}
	pb, err := fork.Sign(compromised, first)
	setuptest.Must(t, err)
	var mu sync.Mutex
	var ours []*metapb.Config
	r := setuptest.View(t, l, io.Discard)
	r.Dial = func(c context.Context, network, address string) (net.Conn, error) {
		mu.Lock()
		defer mu.Unlock()
		if all, _, _ := r.KnownConfigs(); len(all) == 2 && ours == nil {
			log, found, err := forged.Access.Open(ctx, commitlog.Control)
			setuptest.Must(t, err)
			defer log.Close()
			if len(found.Configs) == 2 {
				ours = found.Configs
				end, err := log.EndOffset(ctx, commitlog.Control)
				setuptest.Must(t, err)
				setuptest.Must(t, log.Trim(ctx, commitlog.Control, end))
				setuptest.Must(t, setuptest.AppendConfig(ctx, log, ours[0], commitlog.Control))
				setuptest.Must(t, setuptest.AppendConfig(ctx, log, pb, commitlog.Control))
			}
		}
		return new(net.Dialer).DialContext(c, network, address)
	}
	t.Log("operator replace:", rekey.Replace(ctx, r, key, ""))
	if ours == nil {
		t.Fatal("schedule not reached")
	}
	after, err := custodian.ReadCluster(l.CustodianCluster())
	setuptest.Must(t, err)
	proves := func(all ...*metapb.Config) bool {
		list := meta.WriteChain(all)
		return after.Fingerprint == "" || recovery.Header{ClusterID: after.ID, Configs: list}.MatchesFingerprint(after.Fingerprint)
	}
	if _, now, _ := r.KnownConfigs(); now.Sum == fork.Sum {
		t.Errorf("log.config has the attacker's CONFIG in place of the one sent. True backups fit: %v, the attacker's: %v", proves(ours...), proves(ours[0], pb))
	}
	out := new(strings.Builder)
	t.Log("run again, as told:", rekey.Replace(ctx, setuptest.View(t, l, out), key, ""), out)
	after, _ = custodian.ReadCluster(l.CustodianCluster())
	t.Log("true backups fit:", proves(ours...))
	nodes := nodeAtFirstConfig(r)
	nodes[0].Configs = meta.WriteChain(ours)
	_, _, err = rebuildIn(setuptest.View(t, l, out)).closedChain(nodes, key)
	t.Log("log rebuild with nodes that read the true one:", err)
}
