package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/tests/memnet"
)

// A node that lost root.check takes no other root key from its keepers than the one that its
// people have shares of. It would give the people shares of that one, and nobody could ever
// open its store again.
func TestLostCheckFile(t *testing.T) {
	group := people.Group{Need: 2}
	for _, name := range []string{"a", "b"} {
		k, err := people.NewKey(name)
		if err != nil {
			t.Fatal(err)
		}
		group.People = append(group.People, k.Person())
	}
	text, err := yaml.Marshal(group)
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := ParseConfig([]byte(good(t)), t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Keys.People = filepath.Join(t.TempDir(), "people.pub")
	if err := os.WriteFile(cfg.Keys.People, text, 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		// start runs a node with this data directory until it opens its store, which fails.
		start := func(dir string) error {
			t.Helper()
			c, key := cfg, dsv.SecretOf(make([]byte, 32))
			c.Node.DataDir = dir
			n, err := New(c, World{Insecure: true, Dial: network.DialFrom("n1"), LogKey: key, GossipKey: key, MemberKey: key})
			if err != nil {
				t.Fatal(err)
			}
			opt, err := n.obtainOptions()
			if err != nil {
				t.Fatal(err)
			}
			if opt.NewDirectory { // a file stands where the store belongs
				if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(n.storeDir(), nil, 0o600)); err != nil {
					t.Fatal(err)
				}
				defer os.Remove(n.storeDir())
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			err = n.unseal(ctx, opt)
			cancel()
			n.wg.Wait()
			if n.root != nil { // a node that cannot open its store may go on, and renew the people's shares
				n.keepPeople(n.root)
				n.root.Derive("it panics if the key is wiped").Wipe()
			}
			n.keepers.Close()
			return err
		}
		dir := filepath.Join(t.TempDir(), "data")
		var stops []func()
		for _, data := range []string{dir, t.TempDir()} { // the second one gives the keepers another key
			for _, stop := range stops {
				stop()
			}
			stops = nil
			for _, k := range cfg.Keepers.Keepers {
				stops = append(stops, startKeeper(t, network, k.Addr))
			}
			if err := start(data); err == nil || !strings.Contains(err.Error(), "open the store") {
				t.Fatal(err)
			}
		}
		if err := errors.Join(os.Remove(filepath.Join(dir, "root.check")), os.MkdirAll(filepath.Join(dir, "store", "data"), 0o700)); err != nil {
			t.Fatal(err)
		}
		if err := start(dir); dsv.CodeOf(err) != dsv.CodeSealed {
			t.Errorf("got %v, want a node that waits for its own key", err)
		}
		// A new node that cannot store its people's shares remembers no key: else it would be
		// sealed for ever if the keepers lost theirs now.
		dir = t.TempDir()
		if err := os.MkdirAll(filepath.Join(dir, "people.shares", "no file"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := start(dir); err == nil || !strings.Contains(err.Error(), "people.shares") {
			t.Errorf("got %v, want why the people have no shares", err)
		}
		if _, err := os.Stat(filepath.Join(dir, "root.check")); err == nil {
			t.Error("it remembers a key that nobody has")
		}
		for _, stop := range stops {
			stop()
		}
	})
}
