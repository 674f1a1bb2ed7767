package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/sealed"
	"github.com/dsvault/dsv/internal/store/sqlite"
	"github.com/dsvault/dsv/tests/kit/memnet"
)

// bootOnServer starts a node after a power cut, as far as its first commit. The keepers are empty, so a node that
// knows its key stays sealed, and any other makes a new one. The servers are directories of SQLite. Each connection
// reaches the next one, and the last one stays.
func bootOnServer(t *testing.T, cfg config.Config, dir string, servers ...string) (err error) {
	cfg.Node.DataDir = dir
	cfg.Store = config.StoreConfig{
		Driver: config.Postgres, Addresses: []string{"db:5432"}, Database: "dsv", User: "n1", Plaintext: true,
	}
	connect := func(ctx context.Context, _ driver.Config) (driver.DB, error) {
		server := servers[0]
		if len(servers) > 1 {
			servers = servers[1:]
		}
		return sqlite.Open(ctx, driver.Config{Dir: server})
	}
	synctest.Test(t, func(t *testing.T) {
		network, key := memnet.New(), dsv.SecretOf(make([]byte, 32))
		for _, k := range cfg.Keepers.Keepers {
			defer startKeeper(t, network, k.Addr)()
		}
		var n *Node
		n, err = newWithFiles(t.Context(), cfg, Environment{
			Insecure: true, Dial: network.DialFrom("n1"), LogKey: key, GossipKey: key, MemberKey: key,
			Drivers: map[string]driver.Open{config.Postgres: connect},
		})
		if err != nil {
			return
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		err = commitOneRow(ctx, n)
		cancel()
		n.wg.Wait()
		n.key.keepers.Close()
	})
	return err
}

func commitOneRow(ctx context.Context, n *Node) error {
	if err := n.key.retireStore(); err != nil {
		return err
	}
	opt, err := n.dir.obtainOptions()
	if err != nil {
		return err
	}
	root, err := n.collectRootKey(ctx, opt)
	if err != nil {
		return err
	}
	var o openedParts
	if err := n.backend.open(ctx, root, &o); err != nil {
		return err
	}
	defer o.store.Close()
	return store.Transact(ctx, o.store, store.ReadWriteReserve, store.Txn.Commit, func(tx store.Txn) error {
		return tx.Put([]byte("k"), []byte("v"))
	})
}

// For a node without a volume, the custodians' shares in its database are all that opens its rows after a power cut.
func TestDatabaseKeepsTheSharesOfItsRows(t *testing.T) {
	cfg := withCustodians(t)
	must := func(t *testing.T, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	read := func(t *testing.T, path ...string) string {
		content, err := os.ReadFile(filepath.Join(path...))
		must(t, err)
		return string(content)
	}
	// Each case returns the directory in which a node on a new disk must then find the first shares.
	for name, event := range map[string]func(t *testing.T, dir, server string) string{
		"a dump is loaded after the node has made a key": func(t *testing.T, _, server string) string {
			if err := bootOnServer(t, cfg, t.TempDir(), t.TempDir(), server); !errors.Is(err, sealed.ErrOtherKey) {
				t.Errorf("got %v, want a refusal", err)
			}
			return "."
		},
		"only the check file is missing": func(t *testing.T, dir, server string) string {
			must(t, os.Remove(filepath.Join(dir, checkName)))
			if err := bootOnServer(t, cfg, dir, server); dsv.CodeOf(err) != dsv.CodeSealed {
				t.Errorf("got %v, want a node that waits for its own key", err)
			}
			return "."
		},
		"a rotation has begun": func(t *testing.T, dir, server string) string {
			must(t, os.Mkdir(filepath.Join(dir, movingName), 0o700))
			must(t, bootOnServer(t, cfg, dir, server))
			return retiredName
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, server, newDisk := t.TempDir(), t.TempDir(), t.TempDir()
			must(t, bootOnServer(t, cfg, dir, server))
			shares := read(t, dir, sharesName)
			place := event(t, dir, server)
			if err := bootOnServer(t, cfg, newDisk, server); dsv.CodeOf(err) != dsv.CodeSealed {
				t.Errorf("got %v on a new disk, want a node that waits for its own key", err)
			}
			if read(t, newDisk, place, sharesName) != shares {
				t.Error("the shares that open the rows are lost")
			}
		})
	}
}

func TestADirectoryDoesNotHoldAStoreThatWasMovedAway(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store")
	st, err := badger.Open(badger.Options{Dir: path, EncryptionKey: dsv.SecretOf(make([]byte, 32))})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	var dir dataDir
	o := &openedParts{store: st}
	if !dir.containsStore(o) {
		t.Error("a store that is in its place keeps earlier ones from being deleted")
	}
	if err := os.Rename(path, path+".moved"); err != nil {
		t.Fatal(err)
	}
	if dir.containsStore(o) {
		t.Error("earlier stores would be deleted, although the open one is gone")
	}
}
