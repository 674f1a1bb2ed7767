package integration

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The ports between nodes and those of keepers let in nobody without a certificate of the right kind.
func TestInnerPortsAreClosed(t *testing.T) {
	w := shared(t)
	topo := w.Topology()
	for _, n := range topo.Nodes {
		w.unauthenticatedRefused(t, "the port between nodes of "+string(n.ID), port(n.Ports.Peer), true)
	}
	for _, k := range topo.Keepers.Keepers {
		w.unauthenticatedRefused(t, "keeper "+string(k.Keeper), k.Addr, false)
	}
}

func port(p int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(p)) }

// unauthenticatedRefused: a connection without a certificate, and one with a
// certificate of this CA but the wrong role, ends before a byte of answer.
func (w *world) unauthenticatedRefused(t *testing.T, what, addr string, peer bool) {
	t.Helper()
	roots := w.Roots()
	refused := func(who string, cfg *tls.Config) {
		t.Helper()
		cfg.InsecureSkipVerify = true // this client accepts any certificate
		conn, err := tls.DialWithDialer(&net.Dialer{Timeout: limit}, "tcp", addr, cfg)
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		_ = conn.SetDeadline(time.Now().Add(limit))
		_, _ = conn.Write([]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"))
		b := make([]byte, 1)
		if n, err := conn.Read(b); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s lets %s in: %q, %v", what, who, b[:n], err)
		}
	}
	refused("somebody without a certificate", &tls.Config{RootCAs: roots.RootCAs})
	wrong := w.Layout().Keeper(w.Topology().Keepers.Keepers[0].Keeper) // a keeper is no node
	if !peer {
		wrong = w.Layout().Keeper(w.Topology().Keepers.Keepers[1].Keeper) // nor may it ask another
	}
	f := setup.Identity(wrong)
	cert, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil {
		t.Fatal(err)
	}
	refused("a keeper", &tls.Config{RootCAs: roots.RootCAs, Certificates: []tls.Certificate{cert}})
}

// TestLogIsClosed: the log takes nobody without a certificate, and what stands
// in it and is not sealed with the cluster's key changes nothing.
func TestLogIsClosed(t *testing.T) {
	long.Slow(t)
	w := shared(t)
	for _, addr := range w.Topology().Log.Brokers {
		w.noUnauthenticatedClient(t, addr)
	}
	p := pathOf(t, "closed", "KEY")
	if _, err := w.at[0].Put(t.Context(), p, secret("v1"), nil); err != nil {
		t.Fatal(err)
	}
	void := func() uint64 {
		s, err := w.at[3].Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return s.Log.Void
	}
	before := void()
	f := setup.Identity(w.Layout().Node(w.NodeID(0)))
	id, err := identity.Load(identity.Files{CA: f.CA, Cert: f.Cert, Key: f.Key})
	if err != nil {
		t.Fatal(err)
	}
	topo := w.Topology()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	status, err := w.at[0].Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	l, err := commitlog.Open(ctx, commitlog.Config{Brokers: topo.Log.Brokers, TLS: id.BrokerTLS, Cluster: topo.Cluster.Name, ClusterID: status.Cluster,
		Partitions: topo.Log.Partitions, Key: dsv.SecretOf(make([]byte, 32)), Incarnation: dsv.NewIncarnation()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	sent := make(chan error, topo.Log.Partitions)
	for i := range topo.Log.Partitions {
		if err := l.Append(dsv.Partition(i), []byte("believe me"), func(_ int64, err error) { sent <- err }); err != nil {
			t.Fatal(err)
		}
	}
	for range topo.Log.Partitions {
		if err := <-sent; err != nil {
			t.Fatal(err)
		}
	}
	until(t, "the foreign records are counted as void", func() error {
		if n := void(); n != before+uint64(topo.Log.Partitions) {
			return fmt.Errorf("%d, before %d", n, before)
		}
		return nil
	})
	w.allAnswer(t, p, 1, "v1")
	if got, err := w.at[1].Update(t.Context(), p, secret("v2"), nil); err != nil || got.Version != 2 {
		t.Errorf("a write behind foreign records: %d, %v", got.Version, err)
	}
	w.allAnswer(t, p, 2, "v2")
}

func (w *world) noUnauthenticatedClient(t *testing.T, addr string) {
	t.Helper()
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: limit}, "tcp", addr, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(limit))
	// ApiVersions, version 0, correlation 1, no client id
	_, _ = conn.Write([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff})
	b := make([]byte, 1)
	if n, err := conn.Read(b); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the broker %s answers somebody without a certificate: %v", addr, err)
	}
}
