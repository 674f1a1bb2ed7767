package rekey_test

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A copy of the directory still names brokers whose log the nodes have left. A key that is replaced there would go on
// counting.
func TestNoKeyIsReplacedOnAnOldLog(t *testing.T) {
	l, ctx := setuptest.Begin(t), t.Context()
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	r, st := setuptest.View(t, l, io.Discard), badger.OpenMemory()
	defer st.Close()
	configs, _, err := r.KnownConfigs()
	setuptest.Must(t, err)
	setuptest.Must(t, state.SetGeneration(ctx, st, state.Generation{Number: 1, Complete: true}, false))
	setuptest.Must(t, store.Transact(ctx, st, store.ReadWriteReserve, store.Txn.Commit, func(tx store.Txn) error {
		_, err := meta.ApplyControlConfig(tx, commitlog.Control, 0, configs[0])
		return err
	}))
	r.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		for _, n := range r.Topology.Nodes {
			if files := setup.Identity(l.Node(n.ID)); address == n.Address(n.Ports.API) {
				member, _ := identity.ReadKeyFile(l.MemberKey(n.ID))
				source := &recovery.Source{Store: st, ClusterID: r.Topology.Cluster.ID, Host: core.Follows(true), Backup: recovery.Backup{Member: member}}
				pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
				here, there := net.Pipe()
				conf := &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{recovery.Protocol}, SessionTicketsDisabled: true}
				go recovery.Serve(tls.Server(there, conf), func() {}, source, slog.New(slog.DiscardHandler))
				return here, err
			}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	if err := rekey.Replace(ctx, r, key, ""); err == nil || !strings.Contains(err.Error(), "follow a newer one") {
		t.Errorf("%v", err)
	}
}
