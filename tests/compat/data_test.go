package compat

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// custodians are enough of the default key custodians to unseal a node.
var custodians = []string{"person-1", "person-3"}

// oldCluster is a cluster that the programs of a release have created and filled.
type oldCluster struct {
	*cluster.Cluster
	site    site
	release *release.Release
	bin     string
	driver  string // of the stores of n2 and n3; "" is Badger, which the others have
	samples []sample
	content content
	backups []string // of n1 and n2 incremental, of n3 full; it takes all three to read a secret
}

func TestData(t *testing.T) {
	release.Require(t)
	t.Parallel()
	for _, r := range release.Tested() {
		for _, driver := range driversOf(r) {
			t.Run(path.Join(r.Name, driver), func(t *testing.T) {
				old := startOldCluster(t, r, driver)
				t.Run("upgrade in place", func(t *testing.T) {
					t.Parallel()
					old.upgrade(t)
				})
				t.Run("extract from backups", func(t *testing.T) {
					t.Parallel()
					old.extract(t)
				})
				t.Run("restore backups", func(t *testing.T) {
					t.Parallel()
					old.restore(t)
				})
				if r == release.Supported[0] {
					t.Run("practice a restore", func(t *testing.T) {
						t.Parallel()
						old.restore(t, "--practice").checkPractice(t, old.Layout().OperatorKey(1))
					})
				}
			})
		}
	}
}

// driversOf returns the store drivers that are tested beside Badger, each in a cluster of its own.
func driversOf(r *release.Release) []string {
	if !r.Extended() {
		return []string{""}
	}
	return long.Choose([]string{"sqlite"}, []string{"sqlite", "postgres", "etcd"})
}

// onDriver reports whether node i has the cluster's other driver. So each kind of store is once closed cleanly and once
// killed, and gives a full and an incremental backup.
func (old *oldCluster) onDriver(i int) bool {
	return old.driver != "" && (i == 1 || i == 2)
}

// newStores starts a database for the test, and returns what puts the nodes of a new cluster on it.
func (old *oldCluster) newStores(t *testing.T) func(*cluster.Cluster, int) error {
	t.Helper()
	if old.driver == "" {
		return nil
	}
	server, err := servers.Start(t.Context(), old.driver, "")
	if err != nil {
		t.Fatalf("%v\ntests/stores/install.sh installs the servers", err)
	}
	t.Cleanup(func() { must(t, server.Close()) })
	return func(c *cluster.Cluster, i int) error {
		if !old.onDriver(i) {
			return nil
		}
		return server.Assign(c, i)
	}
}

func TestDevDirectory(t *testing.T) {
	release.Require(t)
	t.Parallel()
	for _, r := range release.Tested() {
		t.Run(r.Name, func(t *testing.T) {
			dir := t.TempDir()
			var flags []string
			if r.HasLevel6() {
				flags = []string{"--protect", protectedPrefix}
			}
			s, stop := startDev(t, r.Bin(t), dir, flags...)
			s.limitTo(r)
			if s.level6 {
				s.pin(t, filepath.Join(dir, "end-to-end.token"))
			}
			written := writeSample(t, s, r.Bin(t), "dev")
			want := s.content(t)
			stop()

			bin := release.Tree.Bin(t)
			restarted, stop := startDev(t, bin, dir)
			s.endpoints = restarted.endpoints
			if !s.level6 { // The tree's dsvnode dev adds a token that these releases lack.
				added := "vault-clients " + tokenID(t, s, "vault-clients")
				want.Tokens[added] = s.content(t).Tokens[added]
			}
			expectContent(t, s, want, written)

			// The cluster takes writes, and the comparison notices even a change that only adds an interval.
			s.mustCtl(t, bin, "secret", "delete", "dev:PLAIN")
			s.mustCtl(t, bin, "secret", "undelete", "dev:PLAIN")
			if want.diff(s.content(t)) == "" {
				t.Error("the comparison does not notice a new interval")
			}
			if s.level7 {
				written.useLevel7(t, s)
			}
			stop()
		})
	}
}

func startOldCluster(t *testing.T, r *release.Release, driver string) *oldCluster {
	t.Helper()
	bin := r.Bin(t)
	old := &oldCluster{release: r, bin: bin, driver: driver}
	old.Cluster, old.site = startCluster(t, cluster.Options{Bin: bin, Configure: old.newStores(t)})
	old.site.limitTo(r)
	if old.site.level6 {
		old.site.protect(t, bin)
	}
	folders := []string{t.TempDir(), t.TempDir(), t.TempDir()}

	old.samples = append(old.samples, writeSample(t, old.site, bin, "first"))
	old.settle(t)
	old.backUp(t, 0, folders[0])
	old.backUp(t, 1, folders[1])

	old.samples = append(old.samples, writeSample(t, old.site, bin, "second"))
	old.content = old.site.content(t)
	old.settle(t)
	for i, folder := range folders {
		old.backups = append(old.backups, old.backUp(t, i, folder))
	}
	return old
}

// backUp stores a backup of node i with the old dsvctl, and returns its file. The backup is incremental if the
// folder has a full one.
func (old *oldCluster) backUp(t *testing.T, i int, folder string) string {
	t.Helper()
	return old.backUpWith(t, old.bin, i, folder)
}

func (old *oldCluster) backUpWith(t *testing.T, bin string, i int, folder string) string {
	t.Helper()
	out := old.site.mustCtl(t, bin, "backup", string(old.NodeID(i)), "--incremental", "--out", folder,
		"--cluster", old.Layout().CustodianCluster())
	return strings.TrimSpace(out)
}

// settle waits until every node is healthy and has all its shards. It returns the ID of each node's store.
func (old *oldCluster) settle(t *testing.T) []string {
	t.Helper()
	stores := make([]string, old.Nodes())
	for i, endpoint := range old.Endpoints() {
		c := old.site.client(t, old.Layout().Token(), endpoint)
		eventually(t, func() error {
			status, err := c.Status(t.Context())
			if err != nil {
				return err
			}
			self := status.Members[0]
			if !health.IsSound(status) || self.Holes > 0 || self.Lag > 0 {
				return fmt.Errorf("%s is %s (%q): %+v", status.Node, status.State, status.Why, self)
			}
			if old.onDriver(i) && self.Store != old.driver {
				t.Fatalf("%s has its store in %s", status.Node, self.Store)
			}
			stores[i] = status.Store
			return nil
		})
	}
	return stores
}

// check compares the tree's nodes with what the old nodes have answered.
type check struct {
	name string
	run  func(t *testing.T)
}

// upgrade takes the cluster to the tree's programs and level, and compares all that it holds at each step.
func (old *oldCluster) upgrade(t *testing.T) {
	s := old.site
	old.settle(t)
	var checks []check
	if s.extended {
		checks = append(checks, old.watchLogins(t), old.watchAuditLog(t))
	}
	if s.level6 {
		checks = append(checks, old.watchAccessors(t))
	}
	var names []check
	if old.release == release.Latest() {
		checks = append(checks, old.watchVaultRoutes(t))
		names = []check{old.watchDsvctl(), old.watchMetrics(t)}
	}

	old.restartWithTree(t)
	expectContent(t, s, old.content, old.samples...)
	if strings.Count(scrape(t, old.Cluster), "\ndsv_shard_repairs_total 0\n") != old.Nodes() {
		t.Error("a node has repaired shards, so its store did not open whole")
	}
	if s.level7 { // Below that level, the nodes take no changes yet.
		runChecks(t, checks)
	}
	t.Run("init finds the cluster directory complete", func(t *testing.T) {
		out := s.mustCtl(t, release.Tree.Bin(t), "init", "--dir", old.Layout().Dir)
		if regexp.MustCompile(`(?m)^made `).MatchString(out) {
			t.Errorf("init has replaced files:\n%s", out)
		}
	})
	runChecks(t, names)
	t.Run("raise the level", func(t *testing.T) {
		old.raiseLevel(t, checks)
	})
}

func runChecks(t *testing.T, checks []check) {
	for _, c := range checks {
		t.Run(c.name, c.run)
	}
}

// restartWithTree ends every process, and starts the tree's programs on the same files. The keepers lose their shares,
// so the root keys must come from the custodians' old key files.
func (old *oldCluster) restartWithTree(t *testing.T) {
	t.Helper()
	bin := release.Tree.Bin(t)
	s := old.site
	stores := old.settle(t)
	const closedCleanly = 2 // The other nodes are killed.
	for i := range closedCleanly {
		must(t, old.Node(i).Stop())
	}
	must(t, old.PowerOff())
	for i := range old.Nodes() {
		_, err := os.Stat(filepath.Join(old.DataDir(i), "store", "CLEAN"))
		if !old.onDriver(i) && (err == nil) != (i < closedCleanly) {
			t.Fatalf("the store of %s is not in the state that this test needs: %v", old.NodeID(i), err)
		}
		old.Node(i).Use(bin)
	}
	for i := range old.Keepers() {
		old.Keeper(i).Use(bin)
	}
	old.Broker().Use(bin)

	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	must(t, old.PowerOn(ctx))
	for _, name := range custodians {
		eventually(t, func() error {
			_, err := s.ctl(t, bin, "", "unseal", old.Layout().CustodianKey(name))
			return err
		})
	}
	must(t, old.WaitAll(ctx))
	// A store takes a new ID after a kill, and only then.
	if diff := cmp.Diff(stores[:closedCleanly], old.settle(t)[:closedCleanly]); diff != "" {
		t.Errorf("the clean close of a store was not recognized (-old +new):\n%s", diff)
	}
}

// restore makes a new cluster with the tree's programs, from the old backups, custodians' keys and operator key.
func (old *oldCluster) restore(t *testing.T, flags ...string) site {
	bin := release.Tree.Bin(t)
	lay := old.Layout()
	for i, file := range old.backups {
		old.site.mustCtl(t, bin, "backup", "verify", file, "--cluster", lay.CustodianCluster())
		// Only a full backup is usable without the other files of its folder.
		alone := filepath.Join(t.TempDir(), filepath.Base(file))
		must(t, os.Link(file, alone))
		_, err := old.site.ctl(t, bin, "", "backup", "verify", alone, "--cluster", lay.CustodianCluster())
		if (err == nil) != (i == 2) {
			t.Fatalf("%s is not the kind of backup that this test needs: %v", file, err)
		}
	}

	key, err := custodian.ReadKey(lay.CustodianKey(custodians[0]))
	must(t, err)
	c, s := startCluster(t, cluster.Options{
		Bin:       bin,
		Restore:   old.backups,
		Init:      append(flags, "--fingerprint", key.Cluster.ID),
		Configure: old.newStores(t),
	})
	s.limitTo(old.release)
	unsealed := regexp.MustCompile(`(?m)^n[123] .*( given |has its root key)`)
	for _, name := range custodians {
		eventually(t, func() error {
			// The exit code also tells of n4 and n5, which are new and have other custodians.
			table, err := s.ctl(t, bin, "", "unseal", lay.CustodianKey(name), "--cluster", c.Layout().CustodianCluster())
			if len(unsealed.FindAllString(table, -1)) < len(old.backups) {
				return errors.Join(errors.New(table), err)
			}
			return nil
		})
	}

	var tokenIDs []string
	for _, token := range old.content.Tokens {
		tokenIDs = append(tokenIDs, token.ID)
	}
	// The command fails while a node still reads its backup. Nodes write records of their own, such as checkpoints, so
	// even the backups of an idle cluster may differ, and need --trust.
	eventually(t, func() error {
		_, err := s.ctl(t, bin, "", "log", "rebuild", "--yes", "--dir", c.Layout().Dir, "--with", lay.OperatorKey(2),
			"--trust", "n1,n2,n3", "--keep-token", strings.Join(tokenIDs, ","))
		return err
	})
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	must(t, c.WaitAll(ctx))

	if !slices.Contains(flags, "--practice") {
		s.upgradeLog(t, lay.OperatorKey(2))
	}
	if s.level6 {
		s.pin(t, old.site.endToEndToken) // All members have new keys.
	}

	// A restore adds tokens of its own, and deletes the bindings.
	want := old.content
	want.Tokens = s.content(t).Tokens
	if s.extended {
		want.Policy.Bindings = nil
	}
	maps.Copy(want.Tokens, old.content.Tokens)
	expectContent(t, s, want, old.samples...)
	if s.level6 {
		old.samples[0].finishRotations(t, s, bin)
		s.useEndToEndChild(t, bin)
	}
	if s.level7 {
		old.samples[1].bindEndToEnd(t, s, bin)
		old.samples[1].useLevel7(t, s)
	}
	return s
}

// checkPractice checks that a practice restore is marked, although its backups are older than that mark.
func (s site) checkPractice(t *testing.T, operatorKey string) {
	for _, args := range [][]string{
		{"token", "create", "--name", "new", "--prefix", "first", "--verb", "read"},
		{"token", "revoke", "0123456789abcdef"},
		{"log", "upgrade", "--yes", "--dir", s.lay.Dir, "--with", operatorKey},
		{"backup", "n1", "--out", t.TempDir(), "--cluster", s.lay.CustodianCluster()},
	} {
		eventually(t, func() error { // A node that is not current yet refuses a backup for that reason.
			_, err := s.ctl(t, release.Tree.Bin(t), "", args...)
			if err == nil {
				t.Fatalf("dsvctl %v works in a practice", args)
			}
			if strings.Contains(err.Error(), "restored for practice") {
				return nil
			}
			return err
		})
	}
}
