package cache

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

func dropIndexes(tx store.Txn) error {
	_, err := tx.DeletePrefix([]byte(datastore.IndexRows))
	return err
}

func (n *node) corrupt(change auth.Change) {
	n.settings.Store(n.Settings().With(n.Settings().Revision(), []auth.Change{change}))
}

func TestDriftIsReportedOnceAndRepaired(t *testing.T) {
	role := func(n *node) string {
		r := dsv.Role{Rules: []dsv.Rule{{Prefix: "a", Verbs: []string{"read"}}}}
		r.Name = "r"
		return n.set(auth.RoleSetting(r))
	}
	for name, inject := range map[string]func(*node) dsv.Drift{
		"a lost creation": func(n *node) dsv.Drift {
			n.st.deaf.Store(true)
			return dsv.Drift{Kind: dsv.DriftMissing, Type: "token", ID: n.grant(0)}
		},
		"a lost revocation": func(n *node) dsv.Drift {
			id := n.grant(0)
			n.st.deaf.Store(true)
			n.revoke(id)
			return dsv.Drift{Kind: dsv.DriftExtra, Type: "token", ID: id}
		},
		"a flipped verb": func(n *node) dsv.Drift {
			id := n.grant(0)
			n.tamper(func(tx store.Txn) error {
				row, _ := control.Token(tx, id)
				g, err := auth.FromProto(row)
				g.Verbs |= auth.Destroy
				n.corrupt(auth.Change{Type: "token", ID: id, Value: g})
				return err
			})
			return dsv.Drift{Kind: dsv.DriftChanged, Type: "token", ID: id}
		},
		"a value of another type": func(n *node) dsv.Drift {
			id := role(n)
			n.corrupt(auth.Change{Type: "role", ID: id, Value: new(auth.Issuer)})
			return dsv.Drift{Kind: dsv.DriftChanged, Type: "role", ID: id}
		},
		"a stale index": func(n *node) dsv.Drift {
			id := n.grant(0)
			n.tamper(dropIndexes)
			return dsv.Drift{Kind: dsv.DriftIndex, Type: "token", ID: id}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *node) {
				want := inject(n)
				if got := n.verify(); !slices.Equal(got.Drift, []dsv.Drift{want}) {
					t.Errorf("%+v, want %+v", got, want)
				}
				if got := n.verify(); got.Differences != 0 || got.Revision != n.Settings().Revision() {
					t.Errorf("not mended: %+v", got)
				}
				if n.Stats().Drift[want.Kind] != 1 || strings.Count(n.log.String(), want.ID) != 1 {
					t.Errorf("%+v, and the log has: %s", n.Stats(), &n.log)
				}
			})
		})
	}
}

func TestAWrongStoreIsNotTaken(t *testing.T) {
	for name, prefix := range map[string]string{"an old row": "dtoken:", "all old rows with their digest": ""} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *node) {
				id := n.grant(0)
				var old []store.Row
				n.tamper(func(tx store.Txn) (err error) {
					old, _, err = tx.Scan([]byte(prefix), store.Page{})
					return err
				})
				n.revoke(id)
				n.tamper(func(tx store.Txn) error {
					_, err := tx.DeletePrefix([]byte(prefix))
					for _, row := range old {
						err = errors.Join(err, tx.Put(row.Key, row.Value))
					}
					return err
				})
				if err := n.stop(); !errors.Is(err, control.ErrDigest) || !strings.Contains(n.log.String(), id) {
					t.Errorf("it ends with %v, and the log has: %s", err, &n.log)
				}
				if n.Settings().Has(id) {
					t.Error("the revoked token is back")
				}
			})
		})
	}
}

func TestCommitsDuringAReloadAreNoDrift(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.start(Config{MinInterval: time.Second, MaxInterval: time.Second})
		n.st.slow.Store(true)
		last := n.grant(0)
		for i := range 100 {
			next := n.grant(0)
			if i%17 == 0 {
				n.st.feed.Invalidate()
			}
			n.revoke(last)
			for range 2 {
				if ids := inspect.TokenIDs(n.Settings()); !slices.Equal(ids, []string{next}) {
					t.Fatalf("the cache has %v, want %s", ids, next)
				}
				time.Sleep(170 * time.Millisecond)
			}
			last = next
		}
		n.wantNoDrift()
	})
}

func TestRepairUndoesNoRevocation(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		id := n.grant(0)
		n.corrupt(auth.Change{Type: "token", ID: id})
		n.st.slow.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		running, err := n.Verify(ctx, 0)
		must(t, err)
		n.revoke(id)
		report, err := n.Verify(t.Context(), running.Reload)
		if running.Done || report.Reload != running.Reload || report.Differences != 1 || n.Settings().Has(id) {
			t.Errorf("%+v, then %+v, %v; the cache has %v", running, report, err, inspect.TokenIDs(n.Settings()))
		}
	})
}

func TestIntervalDoublesUntilADifference(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		id := n.grant(0)
		wantReloadAfter := func(pause time.Duration) {
			t.Helper()
			began := time.Now()
			_, err := n.reloads.await(t.Context(), n.Stats().Reloads+1)
			if took := time.Since(began); err != nil || took > pause || took < pause*9/10 {
				t.Fatalf("a reload after %v, want %v: %v", took, pause, err)
			}
		}
		wantReloadAfter(time.Minute)
		wantReloadAfter(2 * time.Minute)
		if n.cfg.MaxInterval != 24*time.Hour {
			t.Errorf("the pause grows to %v", n.cfg.MaxInterval)
		}

		n.start(Config{MinInterval: 2 * time.Second, MaxInterval: 10 * time.Second})
		for _, seconds := range []time.Duration{2, 4, 8, 10} {
			n.verify() // This puts nothing off.
			wantReloadAfter(seconds * time.Second)
		}
		n.corrupt(auth.Change{Type: "token", ID: id})
		wantReloadAfter(10 * time.Second)
		wantReloadAfter(2 * time.Second)
	})
}

func TestAnUnreachableStoreIsNotDamaged(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		id := n.grant(0)
		n.st.away.Store(true)
		if _, err := n.Verify(t.Context(), 0); !errors.Is(err, errAway) || !n.Settings().Has(id) || n.Stats().Failures != 1 {
			t.Errorf("%v, %+v", err, n.Stats())
		}
		n.st.feed.Invalidate()
		time.Sleep(MaxStaleness)
		if n.Staleness() != MaxStaleness {
			t.Errorf("silent for %v", n.Staleness())
		}
		time.AfterFunc(time.Second, func() { n.st.away.Store(false) })
		n.revoke(id)
		if n.Staleness() != 0 || n.Settings().Has(id) {
			t.Errorf("silent for %v, with %v", n.Staleness(), inspect.TokenIDs(n.Settings()))
		}
		n.wantNoDrift()
	})
}

func TestExpiredTokensLeaveMemory(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.grant(time.Second)
		kept := n.grant(time.Hour)
		wantKept := func(when string) {
			t.Helper()
			synctest.Wait()
			if ids := inspect.TokenIDs(n.Settings()); !slices.Equal(ids, []string{kept}) {
				t.Errorf("%s the cache has %v, want %s", when, ids, kept)
			}
			n.wantNoDrift()
		}
		time.Sleep(expiryInterval)
		wantKept("after a minute")
		n.start(Config{})
		wantKept("after a start")

		must(t, n.locked(t.Context(), func() error { return n.dropExpired(t.Context(), time.Now().Add(2*time.Hour)) }))
		time.Sleep(expiryInterval)
		wantKept("after a clock that was ahead")
	})
}

func TestAStoreWithoutIndexesGetsThem(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.grant(0)
		for _, full := range []bool{false, true} {
			n.tamper(dropIndexes)
			n.st.full.Store(full)
			n.start(Config{})
			if n.Indexed() == full {
				t.Errorf("the disk is full: %v; indexed: %v", full, n.Indexed())
			}
			n.st.full.Store(false)
			time.Sleep(time.Minute)
			n.wantNoDrift()
			if !n.Indexed() {
				t.Error("not indexed after a reload")
			}
		}
	})
}
