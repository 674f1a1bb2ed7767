package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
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

// movingNode is a data directory whose node opens one store after the other. Its servers are directories of SQLite.
type movingNode struct {
	t       *testing.T
	dir     string
	servers map[string]string // by address
}

func (m *movingNode) connect(ctx context.Context, c driver.Config) (driver.DB, error) {
	if m.servers[c.Addresses[0]] == "" {
		return nil, errors.New("no route to host")
	}
	return sqlite.Open(ctx, driver.Config{Dir: m.servers[c.Addresses[0]]})
}

// open writes a row on a server, or in Badger if address is empty. It returns what the node does after its repair.
func (m *movingNode) open(address, passwordFile string) (repaired func() error) {
	ctx := m.t.Context()
	b := &backend{
		drivers: map[string]driver.Open{config.Postgres: m.connect},
		client:  driver.Config{Addresses: []string{address}, Namespace: "dsv_prod_n1"},
		owner:   "n1", dir: &dataDir{path: m.dir}, logger: slog.New(slog.DiscardHandler),
	}
	o := new(openedParts)
	if address != "" {
		b.dir.store = config.StoreConfig{Driver: config.Postgres, Addresses: []string{address}, PasswordFile: passwordFile}
		opt := sealed.Options{Owner: b.owner, EncryptionKey: dsv.SecretOf(make([]byte, 32)), CleanMark: b.dir.cleanMarkFile()}
		o.database = crypt.Must(sealed.Open(ctx, crypt.Must(m.connect(ctx, b.client)), opt))
		defer o.database.Close()
		err := store.Transact(ctx, o.database, store.ReadWrite, store.Txn.Commit, func(tx store.Txn) error {
			return tx.Put([]byte("shard"), []byte("v"))
		})
		if err := errors.Join(err, o.database.SetFiles(ctx, fileCopies{sharesName: []byte("shares")})); err != nil {
			m.t.Fatal(err)
		}
	}
	b.noteServers(o)
	return func() error { return b.dropOldServers(ctx, o.servers) }
}

// filled returns the servers that have any row besides the head.
func (m *movingNode) filled() (addresses []string) {
	for _, address := range slices.Sorted(maps.Keys(m.servers)) {
		db := crypt.Must(m.connect(m.t.Context(), driver.Config{Addresses: []string{address}}))
		snapshot := crypt.Must(db.Snapshot(m.t.Context()))
		if crypt.Must(snapshot.Count(m.t.Context(), []byte("a"), []byte("z"))) > 1 {
			addresses = append(addresses, address)
		}
		snapshot.Close()
		_ = db.Close()
	}
	return addresses
}

func TestAMoveDeletesTheRowsOnTheOldServer(t *testing.T) {
	for name, c := range map[string]struct {
		move   func(m *movingNode) (repaired func() error)
		filled string
		alarm  string
	}{
		"a restart":         {move: func(m *movingNode) func() error { return m.open("old", "old.password") }, filled: "old"},
		"to Badger":         {move: func(m *movingNode) func() error { return m.open("", "") }},
		"to another server": {move: func(m *movingNode) func() error { return m.open("new", "new.password") }, filled: "new"},
		"with a restart halfway": {filled: "new", move: func(m *movingNode) func() error {
			m.open("new", "new.password")
			return m.open("new", "new.password")
		}},
		"cancelled": {filled: "old", move: func(m *movingNode) func() error {
			m.open("new", "new.password")
			return m.open("old", "old.password")
		}},
		"to a replica": {filled: "new old", move: func(m *movingNode) func() error {
			if err := os.CopyFS(m.servers["new"], os.DirFS(m.servers["old"])); err != nil {
				m.t.Fatal(err)
			}
			return m.open("new", "new.password")
		}},
		"the old address leads to the new server": {filled: "new old", move: func(m *movingNode) func() error {
			m.servers["old"] = m.servers["new"]
			return m.open("new", "new.password")
		}},
		"the password is overwritten": {filled: "new old", alarm: "password file", move: func(m *movingNode) func() error {
			return m.open("new", "old.password")
		}},
		"the old server is down": {alarm: "dsv_prod_n1 on postgres at old", move: func(m *movingNode) func() error {
			delete(m.servers, "old")
			_ = m.open("", "")() // The alarm must come back after a restart.
			return m.open("", "")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := &movingNode{t, t.TempDir(), map[string]string{"old": t.TempDir(), "new": t.TempDir()}}
			m.open("old", "old.password")
			err := c.move(m)()
			if (err != nil) != (c.alarm != "") || !strings.Contains(fmt.Sprint(err), c.alarm) {
				t.Errorf("got %v, want the alarm %q", err, c.alarm)
			}
			if got := strings.Join(m.filled(), " "); got != c.filled {
				t.Errorf("there are rows on %q, want %q", got, c.filled)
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
