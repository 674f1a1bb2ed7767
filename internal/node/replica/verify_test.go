package replica_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/inspect"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A store that after a crash shows newer rows and lacks older ones, as one does
// that has lost a table or a write-ahead log, is not believed: it would give
// old versions for the newest.
func TestLostMetadataIsNoticed(t *testing.T) {
	first := func(tx store.Txn, kind string) []byte { // row of partition 0
		items, _, err := tx.Scan([]byte("m\x00\x00"+kind), store.Page{Limit: 1})
		if err != nil || len(items) == 0 {
			t.Fatalf("no row of kind %s: %v", kind, err)
		}
		return items[0].Key
	}
	for name, kind := range map[string]string{
		"a secret": "s", "a version": "v", "an outcome": "t", "the config": "c", "the head": "h", "the store ids": "j",
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[0]
				c.Begin("app", create("K", "v")).PrepareAndCommit()
				h := c.Begin("app", update("K", "w"))
				n.Applied(0, h.PrepareAndCommit())
				n.Crash()
				change(c, n, func(tx store.Txn) error {
					_, err := tx.Delete(first(tx, kind))
					return err
				})
				if err := n.Open(n.Config()); !errors.Is(err, state.ErrDamaged) {
					t.Errorf("it starts, or says %v", err)
				}
			})
		})
	}
}

// A supervisor starts a node again that has stopped: what the first start found must stop
// each later one too, and a start that was too short to check the shards leaves that to the
// next.
func TestDoubtOutlivesARestart(t *testing.T) {
	bubble(t, core.Options{Disk: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		h := c.Begin("app", create("K", "v"))
		n.Applied(0, h.PrepareAndCommit())
		old := n.Rep.Identity.ID()
		n.Crash()
		change(c, n, func(tx store.Txn) error {
			_, err := tx.Delete(shardKey(h.Set(0)))
			return err
		})
		rc := n.Config()
		rc.Store, rc.Log = n.Store, c.Nodes[1].Log
		if _, err := replica.New(rc); err != nil { // it never joins
			t.Fatal(err)
		}
		n.Reopen()
		n.Start()
		n.Ready()
		n.Rep.AwaitScrub()
		if n.Rep.Inspector.Stats().Missing != 1 || n.Rep.Identity.ID() == old {
			t.Errorf("%d missing shards, want 1; store %s was %s", n.Rep.Inspector.Stats().Missing, n.Rep.Identity.ID(), old)
		}
		n.Crash()
		change(c, n, func(tx store.Txn) error {
			items, _, err := tx.Scan([]byte("m\x00\x00v"), store.Page{Limit: 1})
			c.Must(err)
			_, err = tx.Delete(items[0].Key)
			return err
		})
		for start := range 3 {
			if err := n.Open(n.Config()); !errors.Is(err, state.ErrDamaged) {
				t.Fatalf("start %d: it starts, or says %v", start+1, err)
			}
			n.Reopen()
		}
	})
}

// An older row in the place of a newer one is noticed as well.
func TestOlderMetadataIsNoticed(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		n.Applied(0, c.Begin("app", create("K", "v")).PrepareAndCommit())
		var old store.Row
		n.View(func(tx store.Txn) error {
			items, _, err := tx.Scan([]byte("m\x00\x00s"), store.Page{Limit: 1})
			old = items[0]
			return err
		})
		n.Applied(0, c.Begin("app", update("K", "w")).PrepareAndCommit())
		n.Crash()
		change(c, n, func(tx store.Txn) error { return tx.Put(old.Key, old.Value) })
		if err := n.Open(n.Config()); !errors.Is(err, state.ErrDamaged) {
			t.Errorf("it starts, or says %v", err)
		}
	})
}

// Rows that change under a running node, as after a merge of damaged tables, stop it within a minute. Its close
// is clean then, and yet the next start must not believe them.
func TestRowsAreCheckedWhileTheNodeRuns(t *testing.T) {
	long.Only(t)
	for prefix, next := range map[string]error{"m\x00\x00v": state.ErrDamaged, "dtoken:": nil} { // tokens come back from the log
		bubble(t, core.Options{Disk: true}, func(t *testing.T, c *core.Cluster) {
			n := c.Nodes[0]
			n.Applied(0, c.Begin("app", create("K", "v")).PrepareAndCommit())
			if time.Sleep(3 * time.Minute); n.Rep.Lifecycle.Err() != nil {
				t.Fatalf("with sound rows: %v", n.Rep.Lifecycle.Err())
			}
			change(c, n, func(tx store.Txn) error {
				items, _, err := tx.Scan([]byte(prefix), store.Page{Limit: 1})
				c.Must(err)
				_, err = tx.Delete(items[0].Key)
				return err
			})
			if time.Sleep(time.Minute + time.Second); !errors.Is(n.Rep.Lifecycle.Err(), state.ErrDamaged) {
				t.Fatalf("without a row of %q it goes on, or says %v", prefix, n.Rep.Lifecycle.Err())
			}
			n.Stop()
			if err := n.Open(n.Config()); !errors.Is(err, next) {
				t.Fatalf("without a row of %q the next start says %v", prefix, err)
			} else if err == nil {
				n.Ready()
				if got := inspect.TokenIDs(n.Rep.Partitions.Tokens()); len(got) != 2 {
					t.Errorf("the tokens are %v", got)
				}
			}
		})
	}
}

// After a crash the tokens are those of the log, whatever the store shows: one
// that was revoked does not come back with an old row.
func TestRevokedTokenStaysRevoked(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		text, id := c.Grant("gone", auth.Read, "")
		_, kept := c.Grant("kept", auth.Read, "")
		var row []byte
		settings := func(want ...string) {
			t.Helper()
			c.Eventually(time.Minute, func() error {
				return n.Rep.Database.View(func(tx store.Txn) error {
					list, err := replica.Tokens(tx)
					if err != nil || len(list) != len(want)+2 { // and the first two
						return errors.Join(err, errors.New("not the tokens"))
					}
					for _, w := range want {
						if !slices.ContainsFunc(list, func(t *metapb.Token) bool { return t.Id == w }) {
							return errors.New(w + " is missing")
						}
					}
					row, err = tx.Get([]byte("dtoken:" + id))
					if errors.Is(err, store.ErrNotFound) {
						err = nil
					}
					return err
				})
			})
		}
		settings(id, kept)
		old := row
		c.RevokeToken(id)
		settings(kept)
		n.Crash()
		change(c, n, func(tx store.Txn) error { return tx.Put([]byte("dtoken:"+id), old) })
		n.Start()
		n.Ready()
		settings(kept)
		state := func(n *core.Node) (at meta.LogStart) { // with the sum that finds damage at the next start
			n.View(func(tx store.Txn) (err error) {
				at, err = state.LogStartOf(tx, commitlog.Control)
				return err
			})
			return at
		}
		if x, y := state(n), state(c.Nodes[1]); x != y {
			t.Errorf("the settings are %v, and those of another node %v", x, y)
		}
		if tok, err := auth.ParseToken(text.Reveal()); err != nil || len(inspect.TokenIDs(n.Rep.Partitions.Tokens())) != 3 {
			t.Errorf("%d tokens in the book, %v", len(inspect.TokenIDs(n.Rep.Partitions.Tokens())), err)
		} else if _, err := n.Rep.Partitions.Tokens().Authenticate(auth.NewSigner(c.Config().ClusterID, tok), time.Now().UnixMicro()); err == nil {
			t.Error("a revoked token is taken")
		}
	})
}

// Revoked tokens stay for ever, so one transaction cannot remove them all.
func TestDamagedSettingsOfManyTokens(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		n.Crash()
		for i := range 45 {
			change(c, n, func(tx store.Txn) (err error) {
				for j := 0; j < 1000 && err == nil; j++ {
					err = tx.Put(control.RevokedTokenKey(fmt.Sprintf("%08d%08d", i, j)), fmt.Appendf(nil, "\x0a\x10%08d%08d", i, j))
				}
				return err
			})
		}
		if err := n.Open(n.Config()); err != nil {
			t.Fatal(err)
		}
		n.Ready()
	})
}
