package servers

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/sealed"
)

// Drivers are the names of all backends.
var Drivers = config.StoreDrivers

// New is Start for a test, which owns the server. Without DSV_TEST_STORES it skips a test that needs a process.
func New(tb testing.TB, name, parent string) *Server {
	tb.Helper()
	if (config.StoreConfig{Driver: name}).OnServer() && os.Getenv("DSV_TEST_STORES") == "" {
		tb.Skip("this needs a database server: run make test-stores, or set DSV_TEST_STORES=1")
	}
	s, err := Start(tb.Context(), name, parent)
	return s.owned(tb, err)
}

// NewMySQL8 is New for the driver mysql with MySQL 8 in the place of MariaDB. It skips the test without DSV_TEST_MYSQL8.
func NewMySQL8(tb testing.TB) *Server {
	tb.Helper()
	if os.Getenv("DSV_TEST_MYSQL8") == "" {
		tb.Skip("this needs MySQL 8: run make test-mysql8")
	}
	s, err := start(tb.Context(), config.MySQL, "", (*Server).setUpMySQL8)
	return s.owned(tb, err)
}

// owned takes the results of a start, and has the server end with the test.
func (s *Server) owned(tb testing.TB, err error) *Server {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := s.Close(); err != nil {
			tb.Error(err)
		}
	})
	return s
}

// Open returns an empty store on a server of its own. Both end with the test. Unlike a node's, a store in a database
// keeps no rows in memory.
func Open(tb testing.TB, name string) store.Backend {
	tb.Helper()
	st, err := open(tb, name)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = st.Close() })
	return st
}

func open(tb testing.TB, name string) (store.Backend, error) {
	switch name {
	case config.Memory:
		return badger.OpenMemory(), nil
	case config.Badger:
		return badger.Open(badger.Options{Dir: tb.TempDir(), EncryptionKey: identity.NewKey()})
	}
	db, err := New(tb, name, "").Connect(tb.Context(), "test")
	if err != nil {
		return nil, err
	}
	opt := sealed.Options{Owner: "test", EncryptionKey: identity.NewKey(), CleanMark: filepath.Join(tb.TempDir(), "note")}
	opt.Uncached = true
	return sealed.Open(context.Background(), db, opt)
}
