package peer

import (
	"bytes"
	crand "crypto/rand"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// Two pools over TCP and TLS: one caller, a few, many; small requests and such
// as no socket takes at once. Every answer is the caller's own.
func TestPoolsOverTCP(t *testing.T) {
	ca := newCA(t)
	ids := []dsv.NodeID{"n1", "n2"}
	addrs := map[dsv.NodeID]string{}
	listeners := map[dsv.NodeID]net.Listener{}
	for _, id := range ids {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners[id], addrs[id] = l, l.Addr().String()
	}
	pools := map[dsv.NodeID]*Pool{}
	for _, id := range ids {
		cfg := PoolConfig{Self: id, Members: addrs, Listener: listeners[id], Handler: testHandler, Stores: trustAll}
		useTLS(t, &cfg, ca, identity.RoleNode, string(id))
		p := NewPool(cfg)
		p.Start(t.Context())
		defer p.Close()
		pools[id] = p
	}
	for i, id := range ids {
		awaitConnected(t, pools[id], ids[1-i], 10*time.Second)
	}
	for _, callers := range []int{1, 3, 40} {
		var wg sync.WaitGroup
		for c := range callers {
			wg.Go(func() {
				r := rand.New(rand.NewPCG(uint64(c), 7))
				from := c % 2
				for n := range 1000 / callers {
					size := 1 + r.IntN(600)
					if n%20 == 0 {
						size = 300 << 10
					}
					body := randomBytes(size)
					resp, err := pools[ids[from]].Call(t.Context(), ids[1-from], kindEcho, body)
					if err != nil || !bytes.Equal(resp, body) {
						t.Errorf("%d callers: %d bytes: %v", callers, size, err)
						return
					}
				}
			})
		}
		wg.Wait()
	}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = crand.Read(b)
	return b
}
