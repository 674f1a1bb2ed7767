package coordinator_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/internal/wire"
	"github.com/dsvault/dsv/tests/core"
)

// hear has each node ask all others once, as the whole node does every second.
func hear(c *core.Cluster) {
	for _, n := range c.Nodes {
		var said []*wire.Info
		for _, o := range c.Nodes {
			if o != n {
				c.Eventually(time.Minute, func() error {
					info, err := n.Peers.Info(ctx, o.ID)
					if err == nil {
						said = append(said, info)
					}
					return err
				})
			}
		}
		n.Rep.HeardOf(said)
	}
}

// One bit of an old revocation is changed on the broker's disk. A node with an empty disk misses the
// revocation, and learns from the others that its settings are wrong.
func TestSpoiledRevocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true, Repair: true})
		text, id := c.Grant("gone", auth.Read, "")
		at := c.Append(commitlog.Control, c.Signed(auth.Revocation(id)))
		c.Grant("later", auth.Read, "x")
		time.Sleep(time.Second)
		c.CutShort(func() {
			c.Must(filepath.WalkDir(filepath.Dir(t.TempDir()), func(path string, d fs.DirEntry, err error) error {
				if err != nil || d.IsDir() || !strings.Contains(path, "/old/") || !strings.Contains(path, "control") {
					return err
				}
				all, _ := os.ReadFile(path)
				for b, be := all, binary.BigEndian; len(b) > 61 && b[16] == 2; {
					n := 12 + int(be.Uint32(b[8:]))
					if int64(be.Uint64(b)) == at {
						b[n-3] ^= 1
						be.PutUint32(b[17:], crc32.Checksum(b[21:n], crc32.MakeTable(crc32.Castagnoli)))
					}
					b = b[n:]
				}
				return os.WriteFile(path, all, 0o600)
			}))
		})
		n := c.Nodes[0]
		n.Wipe()
		n.Start()
		n.Ready()
		if !n.Rep.Book().Has(id) {
			t.Fatal("the revocation was not spoiled")
		}
		hear(c)
		if _, err := n.Coord.Authenticate(ctx, text); dsv.CodeOf(err) != dsv.CodeLogDiverged || n.Rep.Whole() {
			t.Errorf("the revoked token gets %v, or the node counts as whole", err)
		}
		c.Must(c.Nodes[1].Rep.Sound()) // one node contradicts nobody
	})
}

// A node reaches the others but not Kafka. It sees no hole, yet it lacks shards and soon takes no writes.
func TestNodeWithoutLogSavesNothing(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		var others memberList
		for _, m := range c.Nodes[1:] {
			others = append(others, dsv.MemberStatus{Node: m.ID})
		}
		coord := coordinator.New(coordinator.Config{Replica: n.Rep, Peers: n.Peers, Runner: n.Runner, Probe: others})
		is := func(state string, margin int) {
			t.Helper()
			c.Eventually(time.Minute, func() error {
				time.Sleep(time.Second)
				hear(c)
				s, err := coord.Status(ctx, n.Session())
				if mayStop := len(s.Members[1].MustRun) == 0; s.State != state || s.Margin != margin || mayStop != (state == dsv.Healthy) {
					return fmt.Errorf("%s, margin %d, %q, n2 may stop: %v", s.State, s.Margin, s.Why, mayStop)
				}
				return err
			})
		}
		is(dsv.Healthy, 2)
		c.CutLog(4)
		is(dsv.Degraded, 2)
		_, err := n.Put(core.Path("app", "K"), "v")
		c.Must(err)
		is(dsv.Degraded, 1)
		c.ResetLog(4)
		c.HealLog(4)
		is(dsv.Healthy, 2)
	})
}
