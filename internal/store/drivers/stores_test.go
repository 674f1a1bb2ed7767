// The tests of this package run the store on real databases: the conformance suite, and servers that are killed, cut off,
// filled and restored. `make test-stores` runs them all. A plain go test runs only what SQLite can show.

package drivers_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/drivers"
	"github.com/dsvault/dsv/internal/store/sealed"
	"github.com/dsvault/dsv/internal/store/storetest"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/servers"
)

func TestDrivers(t *testing.T) {
	t.Parallel()
	for name := range drivers.All() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testServer(t, servers.New(t, name, ""))
		})
	}
}

func testServer(t *testing.T, server *servers.Server) {
	run := func(name string, test func(*testing.T, *site)) {
		t.Run(name, func(t *testing.T) { test(t, newSite(t, server)) })
	}
	run("ValuesAreSealed", testValuesAreSealed)
	run("MovedValueIsDamage", testMovedValueIsDamage)
	run("AnotherKey", testAnotherKey)
	run("Files", testFiles)
	run("SecondProcessFences", testSecondProcessFences)
	run("OtherOwner", testOtherOwner)
	run("OvertakenReaders", testOvertakenReaders)
	run("ConflictWritesNothing", testConflictWritesNothing)
	run("Note", testCleanMark)
	if server.Config.OnServer() {
		run("ForeignWrite", testForeignWrite)
		run("WrongCredentials", testWrongCredentials)
		run("Killed", testKilled)
		run("OneMemberKilled", testOneMemberKilled)
		run("CutOff", testCutOff)
		run("Restored", testRestored)
		run("UnfitSettings", testUnfitSettings)
	} else {
		run("FileDeleted", testFileDeleted)
	}
	t.Run("Conformance", conformance(server).Run)
}

func conformance(server *servers.Server) storetest.Backend {
	open := func(t *testing.T) (store.Store, func() store.Store) {
		at := newSite(t, server)
		st := at.open(t)
		return st, func() store.Store {
			must(t, st.Close())
			st = at.open(t)
			return st
		}
	}
	return storetest.Backend{New: open, MaxKey: store.MaxPortableKey, Steps: long.Choose(60, 1500)}
}

// site is what one node has: a namespace, a key and a clean mark.
type site struct {
	server *servers.Server
	client driver.Config
	opt    sealed.Options
}

func newSite(t *testing.T, server *servers.Server) *site {
	longest := ("t" + strings.ToLower(rand.Text()+rand.Text()+rand.Text()))[:63]
	client, err := server.Client(longest)
	must(t, err)
	opt := sealed.Options{Owner: "n1", EncryptionKey: identity.NewKey(), CleanMark: filepath.Join(t.TempDir(), "note")}
	return &site{server: server, client: client, opt: opt}
}

func (s *site) tryConnect(t *testing.T) (driver.DB, error) {
	return drivers.All()[s.server.Config.Driver](t.Context(), s.client)
}

func (s *site) connect(t *testing.T) driver.DB {
	t.Helper()
	db, err := s.tryConnect(t)
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func (s *site) open(t *testing.T) *sealed.Store {
	t.Helper()
	st, err := sealed.Open(t.Context(), s.connect(t), s.opt)
	must(t, err)
	t.Cleanup(func() { _ = st.Close() })
	return st
}

// rows returns the head and the store's rows as the database has them.
func (s *site) rows(t *testing.T) (head []byte, rows []store.Row) {
	t.Helper()
	snapshot, err := s.connect(t).Snapshot(t.Context())
	must(t, err)
	defer snapshot.Close()
	rows, err = snapshot.Scan(t.Context(), []byte("row/"), []byte("row0"), 1000)
	must(t, err)
	return snapshot.Head(), rows
}

func put(st store.Store, key, value string) error {
	return store.Transact(context.Background(), st, store.ReadWrite, store.Txn.Commit, func(tx store.Txn) error {
		return tx.Put([]byte(key), []byte(value))
	})
}

// has returns nil if a key has the given value.
func has(st store.Store, key, want string) error {
	return store.View(context.Background(), st, func(tx store.Txn) error {
		value, err := tx.Get([]byte(key))
		if err == nil && string(value) != want {
			return fmt.Errorf("%s is %.40q, want %.40q", key, value, want)
		}
		return err
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantErr(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error %v, want %v", err, want)
	}
}

// await waits until f returns the wanted error, which may be nil.
func await(t *testing.T, want error, f func() error) {
	t.Helper()
	must(t, cluster.Retry(t.Context(), 90*time.Second, func() error {
		if err := f(); !errors.Is(err, want) {
			return fmt.Errorf("error %v, want %v", err, want)
		}
		return nil
	}))
}

func testFileDeleted(t *testing.T, at *site) {
	st := at.open(t)
	must(t, put(st, "k", "v"))
	must(t, os.RemoveAll(at.client.Dir))
	await(t, store.ErrGone, func() error { return put(st, "later", "v") })
	must(t, has(st, "k", "v"))
}
