package repair_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The kinds of messages between nodes.
const prepareKind, fetchKind, helpKind = 1, 3, 5

// A hostile node claims that a token was created, and withholds its log record. A revocation at another node still
// takes effect.
func TestWithheldToken(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		tok, n := auth.NewToken(), c.Nodes[1]
		s, err := auth.Issue(tok, auth.TokenRequest{Name: "ci", Prefixes: []string{"app"}, Verbs: []string{"read"}})
		c.Must(err)
		kept := auth.ToAPISetting(c.Signed(s).GetSetting())
		c.CutLog(4)
		for range 2 {
			_, err = n.Gateway.Access.PutSetting(ctx, auth.ToAPISetting(c.Signed(auth.Revocation(tok.ID)).GetSetting()))
			if dsv.KindOf(err) != dsv.KindNotFound || !strings.Contains(err.Error(), "n5") {
				t.Errorf("the revocation: %v", err)
			}
		}
		_, err = n.Gateway.Access.PutSetting(ctx, kept)
		if _, refused := n.Gateway.Auth.Authenticate(ctx, tok.Text()); err == nil || refused == nil {
			t.Errorf("the token counts: %v", err)
		}
	})
}

// A hostile holder answers pings, but never a prepare. Gateways must not keep the shards for it.
func TestWithheldAcknowledgements(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		heap := func() int {
			var m runtime.MemStats
			runtime.GC()
			runtime.GC()
			runtime.ReadMemStats(&m)
			return int(m.HeapAlloc >> 20)
		}
		end := make(chan struct{})
		defer close(end)
		c.Nodes[4].AlterResponse.Set(func(kind byte, b []byte) []byte {
			if kind == prepareKind {
				<-end
			}
			return b
		})
		for i := range 60 {
			put(t, c.Nodes[0], fmt.Sprint("K", i), strings.Repeat("x", 500_000))
		}
		time.Sleep(time.Minute)
		before := heap()
		c.Cut(0, 4)
		time.Sleep(30 * time.Second)
		if after := heap(); before-after > 30 {
			t.Errorf("%d MiB are in use, and %d once the connection is cut", before, after)
		}
	})
}

// One helper that answers late costs one request. Where most are slow, requests get smaller.
func TestSlowHelpers(t *testing.T) {
	long.Only(t)
	for name, x := range map[string]struct {
		slow         []int
		secrets, len int
		answer       func([]byte) []byte
		within       time.Duration
	}{
		"one":  {[]int{3}, 600, 1, func([]byte) []byte { time.Sleep(2499 * time.Millisecond); return []byte{0xff} }, 15 * time.Second},
		"link": {[]int{2, 3, 4}, 100, 60_000, func(b []byte) []byte { time.Sleep(time.Duration(len(b)) * time.Second / 400_000); return b }, 2 * time.Minute},
	} {
		bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
			for i := range x.secrets {
				put(t, c.Nodes[0], fmt.Sprint("K", i), strings.Repeat("v", x.len))
			}
			settle(c)
			for _, i := range x.slow {
				c.Nodes[i].AlterResponse.Set(func(kind byte, b []byte) []byte {
					if kind == helpKind {
						return x.answer(b)
					}
					return b
				})
			}
			n := c.Nodes[0]
			n.Wipe()
			n.Start()
			n.Ready()
			if time.Sleep(x.within); n.Rep.Inspector.Stats().Shards != int64(x.secrets) {
				t.Errorf("%s: %d shards of %d", name, n.Rep.Inspector.Stats().Shards, x.secrets)
			}
			time.Sleep(time.Minute)
		})
	}
}

// Whoever has compromised a node has the statements that callers made for its store. They give no access once that
// store is gone.
func TestStatementsExpireWithTheirStore(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		s, n := c.Signer(c.Token), c.Nodes[1]
		fetch := func(store dsv.StoreID) error {
			_, err := n.Peers.Serve(ctx, c.Nodes[3].ID, fetchKind, wire.Marshal(&wire.Fetch{Namespace: path("K").NS.String(), Key: "K", ShareSet: dsv.ShareSet{}.Bytes(),
				Proof: &wire.Proof{Token: s.ID, Statement: s.Statement(store), Verbs: uint32(auth.Read)}}))
			return err
		}
		for _, end := range []func(){n.Crash, n.Wipe} {
			old := n.Keys().ID
			c.Must(fetch(old))
			end()
			n.Start()
			n.Ready()
			time.Sleep(time.Minute)
			if err := fetch(old); dsv.KindOf(err) != dsv.KindUnavailable {
				t.Errorf("a statement for the store before: %v", err)
			}
		}
	})
}
