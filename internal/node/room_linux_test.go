package node

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/configtest"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/memnet"
)

// The generation of a root key grows while a node runs. That alone must not keep it from
// starting on a disk without a free byte; another key may not be used before it is stored.
func TestNewerGenerationOnAFullDisk(t *testing.T) {
	dir := disk.Small(t, "size=8k")
	key := &rootKey{dir: testDir(dir)}
	known := keeper.Check{Generation: 1, Value: [32]byte{1}}
	if err := key.saveCheck(t.Context(), nil, known); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "filler"), make([]byte, 8<<10), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := key.saveCheck(ctx, &known, keeper.Check{Generation: 2, Value: known.Value}); err != nil {
		t.Errorf("the same key, a newer generation: %v", err)
	}
	if err := key.saveCheck(ctx, &known, keeper.Check{Generation: 2, Value: [32]byte{2}}); err == nil {
		t.Error("a key is used that is not stored")
	}
}

// A node that begins from a backup needs room for the custodians' shares before anything else. It waits
// for that, and says so.
func TestBackupOnAFullDisk(t *testing.T) {
	cfg, err := config.Parse([]byte(configtest.Good()), t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	dir := disk.Small(t, "size=32k")
	cfg.Node.DataDir = dir
	giveBackup(t, &cfg)
	filler := filepath.Join(dir, "filler")
	if err := os.WriteFile(filler, make([]byte, 32<<10), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	synctest.Test(t, func(t *testing.T) {
		network, key := memnet.New(), dsv.SecretOf(make([]byte, 32))
		n, err := New(cfg, Environment{Insecure: true, Dial: network.DialFrom("n1"), LogKey: key, GossipKey: key, MemberKey: key})
		if err != nil {
			t.Fatal(err)
		}
		defer n.key.keepers.Close()
		opt, err := n.dir.obtainOptions()
		if err != nil {
			t.Fatalf("the node ends: %v", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		n.wg.Go(func() {
			if err := n.unseal(ctx, opt); ctx.Err() == nil {
				t.Errorf("the node ends: %v", err)
			}
		})
		time.Sleep(time.Minute)
		if why := fmt.Sprint(n.seal.cause()); !strings.Contains(why, "disk is full") {
			t.Errorf("it is sealed because %q", why)
		}
		if err := os.Remove(filler); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if shares, err := os.ReadFile(n.dir.sharesFile()); string(shares) != "shares" {
			t.Errorf("the people have %q, %v", shares, err)
		}
		cancel()
		n.wg.Wait()
	})
}

// giveBackup lays the header of a backup into the data directory. The custodians' shares in it are "shares".
func giveBackup(t *testing.T, cfg *config.Config) {
	public, operator, _ := ed25519.GenerateKey(nil)
	conf := meta.Config{Cluster: "test", Members: []dsv.NodeID{"n1", "n2", "n3"}, MemberKeys: [][]byte{public, public, public},
		Operators: [][]byte{public}, Q: dsv.Quorum{K: 2, N: 3, W: 3}, Partitions: 1}
	first, _ := conf.Sign(operator, meta.Config{})
	configs := meta.WriteChain([]*metapb.Config{first})
	cfg.Cluster.ID = conf.ClusterID
	header, err := json.Marshal(recovery.Header{Format: "dsv-backup/3", ClusterID: cfg.Cluster.ID, Node: cfg.Node.ID, Configs: configs, Shares: []byte("shares")})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(cfg.Node.DataDir, recovery.RestoreFile), append(binary.BigEndian.AppendUint32(nil, uint32(len(header))), header...), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Custodians may ask as soon as a port is open. A node that had not yet taken their shares from its backup told them
// that its disk was not mounted, and stayed sealed.
func TestTheSharesOfABackupComeBeforeThePorts(t *testing.T) {
	cfg, err := config.Parse([]byte(configtest.Good()), t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Node.DataDir = t.TempDir()
	giveBackup(t, &cfg)
	var shares []byte
	file, key := filepath.Join(cfg.Node.DataDir, "people.shares"), dsv.SecretOf(make([]byte, 32))
	n, err := New(cfg, Environment{Insecure: true, LogKey: key, GossipKey: key, MemberKey: key, Listen: func(string, string) (net.Listener, error) {
		shares, _ = os.ReadFile(file)
		return nil, net.ErrClosed
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); !errors.Is(err, net.ErrClosed) || string(shares) != "shares" {
		t.Fatalf("at the first port the people have %q: %v", shares, err)
	}
	var again keeper.ObtainOptions
	first, _ := os.Stat(file)
	if err := n.custodians.importShares(&again); err != nil {
		t.Fatal(err)
	}
	if now, _ := os.Stat(file); !os.SameFile(first, now) {
		t.Error("it takes them again, and forgets what people have given meanwhile")
	}
}
