package replica_test

import (
	"crypto/ed25519"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The disk of a node with an empty directory may not be mounted. So it replaces the previous store only while k others
// have their shards, or when the operator has given the node another key since.
func TestEmptyDirectoryWaits(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		n.Applied(0, c.Begin("app", create("K", "v")).PrepareAndCommit())
		before := n.Rep.Identity.ID()
		filled := []dsv.NodeID{"n4", "n5"}
		config := func() replica.Config {
			rc := n.Config()
			rc.FilledPeers = func() []dsv.NodeID { return filled }
			return rc
		}
		waits := func(what string) {
			t.Helper()
			time.Sleep(time.Minute)
			if err := n.Rep.Health.Check(health.DelaysStart); !n.Rep.Health.Has(health.EmptyDisk) || err == nil || !strings.Contains(err.Error(), "is it mounted?") || !n.Rep.Health.Has(health.PreventsServing) {
				t.Errorf("%s: %v", what, err)
			}
			if !c.Nodes[1].Rep.Partitions.IsActiveStore(0, n.ID, before) {
				t.Errorf("%s: another store is in force", what)
			}
		}
		n.Wipe()
		c.Must(n.Open(config()))
		waits("with two others")
		n.Crash()
		c.Must(n.Open(config()))
		waits("started again")
		filled = []dsv.NodeID{"n3", "n4", "n5"}
		n.Ready()
		n.Crash()
		filled = nil
		c.Must(n.Open(config()))
		n.Ready() // this directory was active

		before = n.Rep.Identity.ID()
		n.Wipe()
		c.Must(n.Open(config()))
		waits("alone")
		public, key, err := ed25519.GenerateKey(nil)
		c.Must(err)
		next := c.Config()
		next.MemberKeys = slices.Clone(next.MemberKeys)
		next.MemberKeys[0] = public
		c.ActivateConfig(next, 0, commitlog.Control)
		c.Eventually(time.Minute, func() error {
			if n.Rep.Lifecycle.Err() == nil {
				return errors.New("it goes on with its old key")
			}
			return nil
		})
		n.Stop()
		rc := config()
		rc.MemberKey = dsv.SecretOf(key.Seed())
		c.Must(n.Open(rc))
		n.Ready()
	})
}
