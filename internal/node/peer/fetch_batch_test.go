package peer_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestAHolderAuthorizesEachShardOfABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		gateway := c.Nodes[0]
		stored := func(key, value string) state.ShardRef {
			path := core.Path("app", key)
			_, err := gateway.Put(path, value)
			c.Must(err)
			v, _ := c.Newest(0, path)
			return state.ShardRef{Path: path, Version: v.Number, Set: v.ShareSet}
		}
		a, b, large := stored("A", "a"), stored("B", "b"), stored("LARGE", strings.Repeat("x", 50_000))
		onlyA, _ := c.TokenWith("only-a", core.Rules("app:A=read"))
		lister, _ := c.Grant("lister", auth.List, "app")
		ns := a.Path.NS
		holders := c.Config().HoldersOf(ns)
		expect := func(what string, shards int, kind dsv.Kind, token dsv.Secret, batch ...state.ShardRef) {
			t.Helper()
			time.Sleep(time.Second)
			q := replica.FetchRequest{Path: dsv.Path{NS: ns}, ShardOnly: true, Batch: batch}
			g := gateway.Peers.Gather(t.Context(), holders, q, peer.Proof{Signer: c.Signer(token), Verbs: auth.List})
			defer g.Close()
			g.Prefer(func(rank int) bool { return holders[rank] != gateway.ID })
			g.More(1)
			r, _ := g.Next(t.Context(), time.Minute)
			given := lists.Count(r.Response.Batch, func(shard []byte) bool { return len(shard) > 0 })
			if given != shards || shards == 0 && (r.Err == nil || dsv.KindOf(r.Err) != kind) {
				t.Errorf("%s: %d shards, %v", what, given, r.Err)
			}
		}
		expect("all rights", 2, 0, c.Token, a, b)
		expect("no right to read", 0, dsv.KindDenied, lister, a, b)
		expect("a right to the first key", 0, dsv.KindDenied, onlyA, a, b)
		expect("the share set of another key", 1, 0, onlyA, a, state.ShardRef{Path: a.Path, Version: 1, Set: b.Set})
		expect("no share set", 0, dsv.KindInvalid, c.Token, a, state.ShardRef{Path: a.Path})
		expect("a large shard", 0, dsv.KindInvalid, c.Token, a, large)
		expect("too many", 0, dsv.KindInvalid, c.Token, slices.Repeat([]state.ShardRef{a}, peer.MaxBatch+1)...)
		c.Protect("app")
		expect("a protected prefix", 0, dsv.KindDenied, c.Token, a, b)
	})
}
