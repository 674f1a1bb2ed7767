package setup

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A copy of the directory still names brokers whose log the nodes have left. A key that is replaced there would go on counting.
func TestNoKeyIsReplacedOnAnOldLog(t *testing.T) {
	l, ctx := begin(t), t.Context()
	do(t, Options{Dir: l.Dir})
	r, st := commandIn(t, l, io.Discard), badger.OpenMemory()
	defer st.Close()
	first, _, err := r.t.config()
	noFault(t, err)
	noFault(t, state.SetGeneration(ctx, st, state.Generation{Number: 1, Whole: true}, false))
	noFault(t, store.Transact(ctx, st, store.ReadWriteReserve, store.Txn.Commit, func(tx store.Txn) error {
		_, err := meta.KeepConfig(tx, commitlog.Control, 0, first)
		return err
	}))
	r.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		for _, n := range r.t.Nodes {
			if files := Identity(l.Node(n.ID)); address == join(n.Host, n.Ports.API) {
				member, _ := identity.ReadKeyFile(l.MemberKey(n.ID))
				source := &recovery.Source{Store: st, ClusterID: r.t.Cluster.ID, Host: core.Follows(true), Backup: recovery.Backup{Member: member}}
				pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
				here, there := net.Pipe()
				conf := &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{recovery.Protocol}, SessionTicketsDisabled: true}
				go recovery.Serve(tls.Server(there, conf), func() {}, source, slog.New(slog.DiscardHandler))
				return here, err
			}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	if err := r.ReplaceKey(ctx, key, ""); err == nil || !strings.Contains(err.Error(), "follow a newer one") {
		t.Errorf("%v", err)
	}
}
