package repair_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A token writes once at n1 while the log goes away. Ten minutes later n1 must not have its key.
func TestASilentLogKeepsNoKeyInMemory(t *testing.T) {
	long.Only(t)
	for _, after := range []time.Duration{0, 600 * time.Millisecond} {
		t.Run(fmt.Sprint(after), func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[0]
				put(t, n, "OTHER", "never read through n1")
				text, _ := c.Grant("deploy", auth.AllVerbs, path("K").NS.String())
				time.Sleep(5 * time.Second)
				put(t, n, "X", "v")
				c.CutLog(0)
				time.Sleep(after)
				s := n.As(text)
				caller, key := s.Caller, weak.Make(s.Signer)
				_, err := n.Gateway.Secrets.Write(ctx, s, path("K").NS, dsv.Op{Kind: dsv.OpCreate, Key: path("K").Key, Value: dsv.SecretOf([]byte("v"))}, gateway.Meta{})
				t.Log(err)
				s = nil
				time.Sleep(10 * time.Minute)
				runtime.GC()
				runtime.GC()
				if signer := key.Value(); signer != nil {
					got, err := n.Gateway.Secrets.Get(ctx, &gateway.Session{Caller: caller, Signer: signer}, path("OTHER"), dsv.ReadOptions{})
					t.Errorf("ten minutes later n1 has the token's key, and reads with it: %q, %v", got.Value.Reveal(), err)
				}
				c.HealLog(0)
			})
		})
	}
}
