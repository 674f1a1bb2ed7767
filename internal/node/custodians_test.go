package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/configtest"
	"github.com/dsvault/dsv/tests/kit/memnet"
)

// withCustodians returns a configuration with two custodians.
func withCustodians(t *testing.T) config.Config {
	group := custodian.Group{Threshold: 2}
	for _, name := range []string{"a", "b"} {
		k, err := custodian.NewKey(name)
		if err != nil {
			t.Fatal(err)
		}
		group.Custodians = append(group.Custodians, k.Custodian())
	}
	text, err := yaml.Marshal(group)
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Parse([]byte(configtest.Good()), t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Keys.Custodians = filepath.Join(t.TempDir(), "people.pub")
	if err := os.WriteFile(cfg.Keys.Custodians, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// A node that lost root.check takes no other root key from its keepers than the one that its
// custodians have shares of. It would give the custodians shares of that one, and nobody could ever
// open its store again.
func TestLostCheckFile(t *testing.T) {
	cfg := withCustodians(t)
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		// start runs a node with this data directory until it opens its store, which fails.
		start := func(dir string) error {
			t.Helper()
			c, key := cfg, dsv.SecretOf(make([]byte, 32))
			c.Node.DataDir = dir
			n, err := New(c, Environment{Insecure: true, Dial: network.DialFrom("n1"), LogKey: key, GossipKey: key, MemberKey: key})
			if err != nil {
				t.Fatal(err)
			}
			opt, err := n.dir.obtainOptions()
			if err != nil {
				t.Fatal(err)
			}
			if opt.NewDirectory { // a dead link stands where the store belongs
				if err := errors.Join(os.MkdirAll(dir, 0o700), os.Symlink("nowhere/store", n.dir.storeDir())); err != nil {
					t.Fatal(err)
				}
				defer os.Remove(n.dir.storeDir())
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			err = n.unseal(ctx, opt)
			cancel()
			n.wg.Wait()
			if n.key.root != nil { // a node that cannot open its store may go on, and renew the custodians' shares
				n.custodians.refresh(n.key.root)
				n.key.root.Derive("it panics if the key is wiped").Wipe()
			}
			n.key.keepers.Close()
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
		// A new node that cannot store its custodians' shares remembers no key: else it would be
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

// After a power cut a node starts on the empty mount point, and makes a root key. Then its disk is mounted: before the
// keepers answer, or later. The files there are all that still opens the store.
func TestADiskThatIsMountedLateKeepsItsKey(t *testing.T) {
	cfg := withCustodians(t)
	for _, early := range []bool{true, false} {
		cfg.Node.DataDir = filepath.Join(t.TempDir(), "data")
		dir, disk := cfg.Node.DataDir, cfg.Node.DataDir+".disk"
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		files := func(dir string) string {
			shares, err := os.ReadFile(filepath.Join(dir, "people.shares"))
			check, err2 := os.ReadFile(filepath.Join(dir, "root.check"))
			must(errors.Join(err, err2))
			return string(shares) + string(check)
		}
		want := "" // the files of the disk
		// boot runs a node with empty keepers on an empty directory. It gets as far as opening its store.
		boot := func(before, after func()) (alarms []string, err error) {
			synctest.Test(t, func(t *testing.T) {
				network, key := memnet.New(), dsv.SecretOf(make([]byte, 32))
				for _, k := range cfg.Keepers.Keepers {
					defer startKeeper(t, network, k.Addr)()
				}
				n, e := New(cfg, Environment{Insecure: true, Dial: network.DialFrom("n1"), LogKey: key, GossipKey: key, MemberKey: key})
				must(e)
				opt, e := n.dir.obtainOptions()
				must(errors.Join(e, os.MkdirAll(dir, 0o700), os.Symlink("nowhere/store", n.dir.storeDir())))
				before()
				ctx, cancel := context.WithCancel(t.Context())
				err = n.unseal(ctx, opt)
				after()
				_ = n.custodians.renew(n.key.root) // as if it had looked at the directory just before
				if shares, _ := n.custodians.exportShares(); shares != nil && want != "" {
					t.Error("a backup would get the shares of another key")
				}
				time.Sleep(time.Minute)
				cancel()
				n.wg.Wait()
				n.key.keepers.Close()
				alarms = health.Messages(n.alarms.All())
			})
			return alarms, err
		}
		nothing, mount := func() {}, func() { must(errors.Join(os.RemoveAll(dir), os.Rename(disk, dir))) }
		_, _ = boot(nothing, nothing)
		must(os.Rename(dir, disk))
		want = files(disk)
		if early {
			if _, err := boot(mount, nothing); !errors.Is(err, errOtherDisk) {
				t.Errorf("its start ends with: %v", err)
			}
		} else if alarms, _ := boot(nothing, mount); !slices.Contains(alarms, errOtherDisk.Error()) {
			t.Errorf("its alarms are %q", alarms)
		}
		if files(dir) != want {
			t.Errorf("the key of the disk is overwritten; mounted before the keepers answer: %v", early)
		}
	}
}
