package repair_test

import (
	"bytes"
	"fmt"
	"reflect"
	"runtime"
	"runtime/debug"
	"testing"
	"time"
	"unsafe"
	"weak"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// dropFetches makes a node hostile: it answers pings and all else, but no fetch, and keeps nothing of it.
func dropFetches(n *core.Node) {
	f := reflect.ValueOf(n.Pool).Elem().FieldByName("cfg").FieldByName("MaxInFlight")
	*(*int)(unsafe.Pointer(f.UnsafeAddr())) = 1 << 30
	n.FetchError.Set(fmt.Errorf("not on the goroutine that reads"))
	n.OnRequest.Set(func(kind byte, _ []byte) {
		if kind == fetchKind && !bytes.Contains(debug.Stack(), []byte("tryServeInline")) {
			runtime.Goexit()
		}
	})
}

// A token is shown to the honest n1 once. Ten minutes later n1 must not have its key.
func TestAMuteHolderKeepsNoKeyInMemory(t *testing.T) {
	long.Only(t)
	for _, hostile := range []bool{false, true} {
		t.Run(fmt.Sprint("hostile=", hostile), func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[0]
				put(t, n, "K", "v")
				put(t, n, "OTHER", "never read through n1")
				text, _ := c.Grant("deploy", auth.Read, path("K").NS.String())
				time.Sleep(5 * time.Second)
				if hostile {
					dropFetches(c.Nodes[1])
				}
				s := n.As(text)
				caller, key := s.Caller, weak.Make(s.Signer)
				_, err := n.Gateway.Secrets.Get(ctx, s, path("K"), dsv.ReadOptions{})
				c.Must(err)
				s = nil
				time.Sleep(10 * time.Minute)
				runtime.GC()
				runtime.GC()
				if signer := key.Value(); signer != nil {
					got, err := n.Gateway.Secrets.Get(ctx, &gateway.Session{Caller: caller, Signer: signer}, path("OTHER"), dsv.ReadOptions{})
					t.Errorf("ten minutes later n1 has the token's key, and reads with it: %q, %v", got.Value.Reveal(), err)
				}
			})
		})
	}
}
