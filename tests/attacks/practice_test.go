package main

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/rescue"
	"github.com/dsvault/dsv/internal/setup"
	"github.com/dsvault/dsv/tests/cluster"
)

// The operator practises a restore with a key that is in force. A thief has a node of the practice and one of the living
// cluster, and copies all that was signed for the practice into the living log.
func TestAPracticeSignsNothingThatCountsElsewhere(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	dir := t.TempDir()
	living, err := cluster.Start(ctx, cluster.Options{Dir: dir, Partitions: 2})
	must(t, err)
	defer living.Close()
	ctl := func(c *cluster.Cluster, args ...string) string {
		t.Helper()
		out, err := c.Ctl(ctx, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("dsvctl %v: %v\n%s", args, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	lay := living.Layout()
	cl, err := living.Client()
	must(t, err)
	defer cl.Close()
	path, _ := dsv.ParsePath("app", "K")
	_, err = cl.Create(ctx, path, dsv.SecretOf([]byte("first")), nil)
	must(t, err)
	works := func(when string) {
		t.Helper()
		if err := cluster.Within(ctx, 30*time.Second, func() error {
			_, err := cl.Update(ctx, path, dsv.SecretOf([]byte(when)), nil)
			return err
		}); err != nil {
			t.Fatalf("%s: %v", when, err)
		}
	}

	top, err := setup.LoadTopology(lay.Topology())
	must(t, err)
	var backups []string
	for _, n := range []string{"n1", "n2", "n3"} {
		place := t.TempDir()
		ctl(living, "backup", n, "--out", place, "--cluster", lay.PeopleCluster())
		files, _ := filepath.Glob(filepath.Join(place, "*.dsvbackup"))
		backups = append(backups, files...)
	}
	practice, err := cluster.Start(ctx, cluster.Options{Dir: t.TempDir(), Bin: filepath.Join(dir, "bin"), Partitions: 2, Restore: backups, Init: []string{"--fingerprint", top.Cluster.ID}})
	must(t, err)
	defer practice.Close()
	must(t, cluster.Within(ctx, time.Minute, func() error {
		for _, person := range []string{"person-1", "person-2"} { // it fails for the nodes without a backup
			_ = practice.Ctl(ctx, "unseal", lay.PersonKey(person), "--cluster", practice.Layout().PeopleCluster()).Run()
		}
		return practice.Ctl(ctx, "log", "rebuild", "--dir", practice.Layout().Dir, "--with", lay.OperatorKey(1), "--trust", "n1,n2,n3").Run()
	}))
	if practice.Ctl(ctx, "token", "list", "--token-file", lay.Token()).Run() == nil {
		t.Error("an old token counts in the restored cluster")
	}
	must(t, cluster.Within(ctx, time.Minute, func() error { return practice.Ctl(ctx, "secret", "get", "-n", "app", "K").Run() }))
	signed := signedRecords(ctx, t, practice)
	must(t, practice.Close())

	l := logOf(ctx, t, living, 0)
	for _, m := range signed {
		must(t, rescue.Append(ctx, l, m, l.Partitions()...))
	}
	_, err = living.Issue(ctx, cl, auth.Request{Name: "after the copies", Prefixes: []string{"app"}, Verbs: []string{"read"}})
	must(t, err)
	works("after the copies")
	ctl(living, "operator", "replace", "--dir", lay.Dir, "--with", lay.OperatorKey(1))
	works("after a change of keys")
	ctl(living, "log", "rebuild", "--close", "--dir", lay.Dir, "--with", lay.OperatorKey(1))
	works("in the next log")
}

// logOf opens a generation of the log, as one of its nodes could.
func logOf(ctx context.Context, t *testing.T, c *cluster.Cluster, generation int) *commitlog.Log {
	top, err := setup.LoadTopology(c.Layout().Topology())
	must(t, err)
	own, err := identity.Load(setup.Identity(c.Layout().Node("n1")))
	must(t, err)
	key, err := identity.ReadKeyFile(filepath.Join(c.Layout().Node("n1"), "log.key"))
	must(t, err)
	l, err := commitlog.Open(ctx, commitlog.Config{Brokers: top.Log.Brokers, TLS: own.BrokerTLS, Cluster: top.Cluster.Name, ClusterID: top.Cluster.ID,
		Generation: generation, Partitions: top.Log.Partitions, Key: key, Incarnation: dsv.NewIncarnation()})
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// signedRecords returns the CONFIGs and settings in the first log after a restore.
func signedRecords(ctx context.Context, t *testing.T, c *cluster.Cluster) (all []*metapb.Record) {
	l, revocations := logOf(ctx, t, c, 1), 0
	end, err := l.EndOffset(ctx, commitlog.Control)
	must(t, err)
	must(t, rescue.Read(ctx, l, 10*time.Second, func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		if rec.Partition == commitlog.Control && (m.GetConfig() != nil || m.GetSetting() != nil) {
			all = append(all, m)
		}
		if s := m.GetSetting(); s.GetType() == auth.TokenType && len(s.GetValue()) == 0 {
			revocations++
		}
		return rec.Partition == commitlog.Control && rec.Offset+1 >= end, nil
	}))
	if revocations != 2 {
		t.Fatalf("the restore has revoked %d tokens, not both", revocations)
	}
	return all
}
