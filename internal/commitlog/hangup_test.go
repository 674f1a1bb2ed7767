package commitlog_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A proxy accepts and closes connections while the broker behind it is away. That is no damage of
// the log, also if that broker has just become the leader.
func TestNewLeaderHangsUp(t *testing.T) {
	long.Slow(t)
	newLeaderFails(t, io.EOF) // as the handshake of TLS ends then
}

// Nor is a certificate of that broker that has ended.
func TestNewLeaderHasABadCertificate(t *testing.T) {
	long.Slow(t)
	newLeaderFails(t, &tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}})
}

// newLeaderFails has all connections to a new leader fail with an error for some seconds.
func newLeaderFails(t *testing.T, fault error) {
	w := several(t, commitlog.BrokerConfig{Memory: true}, 3)
	if err := commitlog.Init(ctx(t), w.cfg); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var conns []net.Conn
	var away time.Time // until then
	a := w.start(func(c *commitlog.Config) {
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err != nil || addr != w.cfg.Brokers[1] {
				return conn, err
			}
			mu.Lock()
			defer mu.Unlock()
			if time.Now().Before(away) {
				_ = conn.Close()
				return nil, fault
			}
			conns = append(conns, conn)
			return conn, nil
		}
	})
	for p := range dsv.Partition(partitions) {
		a.append(p, "before")
		a.waitCount(p, 1)
	}
	mu.Lock()
	away = time.Now().Add(6 * time.Second)
	for _, conn := range conns {
		_ = conn.Close()
	}
	mu.Unlock()
	if err := w.broker.MoveLeaders(w.cfg); err != nil {
		t.Fatal(err)
	}
	b := w.start()
	for p := range dsv.Partition(partitions) {
		b.append(p, "after")
		a.until("the record, or a divergence", func() bool { return len(a.records[p]) == 2 || a.diverged[p] != "" })
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for p, why := range a.diverged {
		t.Errorf("partition %d has stopped for good: %s", p, why)
	}
}
