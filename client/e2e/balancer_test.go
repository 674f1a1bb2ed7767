package e2e

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// One call reaches a member behind a balancer, without a retry and without waiting for its own address.
func TestConnectSearchesABalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, own, _ := ed25519.GenerateKey(nil)
		s := &session{tls: e2e.ClientTLS(own), links: map[string]*link{}, balancers: new(balancerDetector)}
		var servers []*tls.Config
		var links []*link
		for range 4 {
			public, key, _ := ed25519.GenerateKey(nil)
			servers = append(servers, e2e.ServerTLS(key))
			links = append(links, s.linkTo(string(public)))
		}
		dials := 0
		s.transport.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
			if address != "balancer:1" {
				<-ctx.Done()
				return nil, errors.New("no route")
			}
			dials++
			near, far := net.Pipe()
			server := tls.Server(far, servers[dials%3]) // The last member is down.
			go func() { _ = server.Handshake() }()
			return near, nil
		}
		s.balancers.observe("balancer:1", links[0].key)
		links[2].addAddressHint("inside:1")

		began := time.Now()
		if c, err := links[2].connect(t.Context()); err != nil || c.key != links[2].key || time.Since(began) != headStart {
			t.Fatalf("after %v of simulated time: %v", time.Since(began), err)
		}
		if links[1].takeIdle() == nil {
			t.Error("the connection to another member was not kept")
		}
		dials = 0
		for range 2 {
			if _, err := links[3].connect(t.Context()); err == nil {
				t.Fatal("it has taken another member's connection")
			}
		}
		if want := triesPerMember * len(links); dials != want {
			t.Errorf("a member that is down has cost %d connections, want %d", dials, want)
		}
	})
}
