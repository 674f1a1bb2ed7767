package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// renewable is a connected pair whose certificates a test can replace and revoke.
type renewable struct {
	*cluster
	certs   map[dsv.NodeID]*atomic.Pointer[tls.Certificate]
	revoked sync.Map // by serial number
	noDials atomic.Bool
}

func withRenewablePair(t *testing.T, f func(*testing.T, *renewable)) {
	synctest.Test(t, func(t *testing.T) {
		r := &renewable{cluster: newCluster(t, newCA(t), pair...), certs: map[dsv.NodeID]*atomic.Pointer[tls.Certificate]{}}
		for _, id := range pair {
			r.certs[id] = new(atomic.Pointer[tls.Certificate])
			r.renew(id)
		}
		r.tune = r.configure
		defer r.close()
		r.start(pair...)
		r.settle(5 * time.Second)
		f(t, r)
	})
}

func (r *renewable) renew(id dsv.NodeID) {
	cert, _ := issue(r.t, r.ca, identity.RoleNode, string(id)).HTTPServerTLS().GetCertificate(nil)
	r.certs[id].Store(cert)
}

func (r *renewable) configure(cfg *PoolConfig) {
	own := r.certs[cfg.Self]
	adapt := func(c *tls.Config) *tls.Config {
		verify := c.VerifyConnection
		c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own.Load(), nil }
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own.Load(), nil }
		c.VerifyConnection = func(cs tls.ConnectionState) error {
			if _, revoked := r.revoked.Load(cs.PeerCertificates[0].SerialNumber.String()); revoked {
				return identity.ErrUntrusted
			}
			return verify(cs)
		}
		return c
	}
	client, dial := cfg.ClientTLS, cfg.Dial
	cfg.ServerTLS = adapt(cfg.ServerTLS)
	cfg.ClientTLS = func(n dsv.NodeID) *tls.Config { return adapt(client(n)) }
	cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if r.noDials.Load() {
			return nil, net.ErrClosed
		}
		return dial(ctx, network, addr)
	}
	cfg.Handler = func(ctx context.Context, from dsv.NodeID, kind byte, req []byte) ([]byte, error) {
		time.Sleep(3 * time.Second)
		return testHandler(ctx, from, kind, req)
	}
}

func TestRenewalFailsNoCall(t *testing.T) {
	for _, renewed := range [][]dsv.NodeID{{"n1"}, {"n2"}, {"n1", "n2"}, {"n2", "n1", "n2"}} {
		t.Run(fmt.Sprint(renewed), func(t *testing.T) {
			withRenewablePair(t, func(t *testing.T, r *renewable) {
				first := r.conn("n1", "n2")
				var calls sync.WaitGroup
				for i := range 500 {
					if i%15 == 0 && i/15 < len(renewed) {
						r.renew(renewed[i/15])
					}
					for _, id := range pair {
						calls.Go(func() { echo(t, r.pool(id), other(id), fmt.Sprint(i)) })
					}
					time.Sleep(100 * time.Millisecond)
				}
				calls.Wait()
				for _, id := range pair {
					if !r.conn(other(id), id).state.PeerCertificates[0].Equal(r.certs[id].Load().Leaf) {
						t.Errorf("%s still presents an old certificate", id)
					}
				}
				if first.ctx.Err() == nil {
					t.Error("the first connection is still open")
				}
			})
		})
	}
}

func TestDrainingEndsWithTrust(t *testing.T) {
	for _, id := range pair {
		t.Run(string(id), func(t *testing.T) {
			withRenewablePair(t, func(t *testing.T, r *renewable) {
				old := r.certs[id].Load().Leaf
				lost := make(chan error, 1)
				r.pool(id).Go(other(id), kindHang, nil, func(_ []byte, err error) { lost <- err })
				r.renew(id)
				time.Sleep(2 * pingInterval)
				r.revoked.Store(old.SerialNumber.String(), true)
				began := time.Now()
				if err := <-lost; !errors.Is(err, ErrConnLost) || time.Since(began) > recheckPings*pingInterval {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
				echo(t, r.pool(id), other(id), "over the new connection")
			})
		})
	}
}

// A dialer of release 0.5 opens no new connection while it has one.
func TestOldCertificateEndsWithoutReplacement(t *testing.T) {
	withRenewablePair(t, func(t *testing.T, r *renewable) {
		r.noDials.Store(true)
		r.renew("n2")
		time.Sleep(drainTimeout + (recheckPings+2)*pingInterval)
		if r.pool("n1").Connected("n2") {
			t.Error("the connection with the old certificate is still open")
		}
	})
}
