package keeper

import (
	"context"
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

// startTLS starts a keeper that speaks TLS, until the test ends.
func (w *world) startTLS(ca *pki, id dsv.NodeID) *proc {
	s, err := NewServer(ServerConfig{Listener: w.listen(string(id)), TLS: ca.tls(w.t, string(id)), Caller: nodeOf})
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	w.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			w.t.Error(err)
		}
	})
	return &proc{Server: s, id: id}
}

// What stands in a keeper's place takes a connection, or leaves it waiting, and
// says nothing. Once the keeper is back, the node reaches it again.
func TestAHungConnectionIsGivenUp(t *testing.T) {
	for name, hang := range map[string]func(ctx context.Context, w *world) (net.Conn, error){
		"TLS handshake": func(context.Context, *world) (net.Conn, error) {
			mine, _ := net.Pipe()
			return mine, nil
		},
		"dial": func(ctx context.Context, _ *world) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				w := &world{memNet: newMemNet(), t: t, logs: &logBuffer{}}
				ca, back := newPKI(t), time.Now().Add(time.Minute)
				k1, k2, k3 := w.startTLS(ca, "k1"), w.startTLS(ca, "k2"), w.startTLS(ca, "k3")
				s := newSplit("c1", "n1", 1, 2)
				defer s.wipe()
				k1.plant(t, "n1", 1, shareOf(s, 0))
				k2.plant(t, "n1", 1, shareOf(s, 1))
				mine := ca.tls(t, "node n1")
				c, err := NewClient(ClientConfig{
					Cluster: "c1", Node: "n1", Threshold: 2, Keepers: []dsv.KeeperAddress{at("k1", "k1:1"), at("k2", "k2:1"), at("k3", "k3:1")},
					TLS: func(id dsv.NodeID) *tls.Config {
						conf := mine.Clone()
						conf.ServerName = string(id)
						return conf
					},
					Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
						if addr == "k3:1" && time.Now().Before(back) {
							return hang(ctx, w)
						}
						return w.dial(ctx, network, addr[:2])
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				w.obtain(c, w.old(s.rootCheck()))
				defer w.run(c)()
				time.Sleep(time.Until(back) + 3*attemptTimeout)
				if k3.share("n1") == nil {
					t.Errorf("the keeper is back and has no share: %+v", c.Status()[2])
				}
			})
		})
	}
}
