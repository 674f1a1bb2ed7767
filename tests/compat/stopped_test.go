package compat

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/compat/release"
)

// TestStoppedUpgrade follows docs/operate/upgrade-older.md, with all that a release can store. The old keepers hand the
// root keys to the tree's nodes, so no key custodian is needed. TestData stops the keepers too.
func TestStoppedUpgrade(t *testing.T) {
	release.Require(t)
	t.Parallel()
	for _, r := range release.Tested() {
		if r == release.Latest() { // It upgrades while it serves.
			continue
		}
		t.Run(r.Name, func(t *testing.T) {
			t.Parallel()
			bin := release.Tree.Bin(t)
			old := startOldCluster(t, r, "")
			s := old.site
			s.mustCtl(t, old.bin, "unseal", old.Layout().CustodianKey(custodians[0]), "--check")

			// Until the level is raised, the old programs can take over again.
			for _, programs := range []string{bin, old.bin, bin} {
				old.restartNodes(t, programs)
				expectContent(t, s, old.content, old.samples...)
			}
			_, err := s.ctl(t, bin, "value", "secret", "put", "first:EARLY", "-")
			refused := err != nil && strings.Contains(err.Error(), "dsvctl log upgrade")
			if refused == r.HasLevel7() {
				t.Errorf("a write at level %d gives: %v", r.Level, err)
			}
			if state := old.awaitSync(t)[0].State; (state == dsv.ReadOnly) != refused {
				t.Errorf("at level %d, the cluster is %s", r.Level, state)
			}
			s.mustCtl(t, bin, "token", "revoke", tokenID(t, s, "first-active"))
			eventually(t, func() error {
				first := old.samples[0]
				if err := first.read(t, s, first.activeToken); dsv.KindOf(err) != dsv.KindUnauthenticated {
					return fmt.Errorf("a token that was revoked at level %d gets: %w", r.Level, err)
				}
				return nil
			})

			want := s.content(t)
			s.upgradeLog(t, s.lay.OperatorKey(1))
			old.settle(t)
			expectContent(t, s, want, old.samples[1])
			for i := range old.backups {
				old.continueBackups(t, i)
			}

			s.mustCtl(t, bin, "secret", "generate", "first:LATE")
			want = s.content(t)
			for i := range old.Keepers() {
				old.restartKeeper(t, i, bin)
			}
			old.restartNodes(t, bin) // Now only the new keepers have the root keys.
			expectContent(t, s, want, old.samples[1])
		})
	}
}

// restartNodes stops all nodes, and then starts them with the programs in bin.
func (old *oldCluster) restartNodes(t *testing.T, bin string) {
	t.Helper()
	for i := range old.Nodes() {
		must(t, old.Node(i).Stop())
	}
	for i := range old.Nodes() {
		old.Node(i).Use(bin)
		must(t, old.Node(i).Start())
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	must(t, old.WaitAll(ctx))
}

// restartKeeper starts keeper i with the programs in bin, and waits until each node has given it a share again.
func (old *oldCluster) restartKeeper(t *testing.T, i int, bin string) {
	t.Helper()
	must(t, old.Keeper(i).Stop())
	stopped := time.Now()
	old.Keeper(i).Use(bin)
	must(t, old.Keeper(i).Start())
	for _, endpoint := range old.Endpoints() {
		c := old.site.client(t, old.Layout().Token(), endpoint)
		eventually(t, func() error {
			status, err := c.Status(t.Context())
			if err != nil {
				return err
			}
			if keeper := status.Keepers[i]; !keeper.Holds || !keeper.LastSeen.After(stopped) {
				return fmt.Errorf("%s says %+v", status.Node, keeper)
			}
			return nil
		})
	}
}
