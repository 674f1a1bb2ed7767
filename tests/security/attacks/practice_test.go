package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// twins are a living cluster with one secret, and one that is restored from it up to dsvctl log rebuild.
type twins struct {
	*testing.T
	ctx              context.Context
	living, restored *cluster.Cluster
}

func startTwins(t *testing.T) twins {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	t.Cleanup(cancel)
	dir := t.TempDir()
	living, err := cluster.Start(ctx, cluster.Options{Dir: dir, Partitions: 2})
	must(t, err)
	t.Cleanup(func() { _ = living.Close() })
	w, lay := twins{T: t, ctx: ctx, living: living}, living.Layout()
	w.writes("FIRST")
	top, err := setup.LoadTopology(lay.Topology())
	must(t, err)
	var backups []string
	for _, n := range []string{"n1", "n2", "n3"} {
		place := t.TempDir()
		w.ok(w.ctl(living, "backup", n, "--out", place, "--cluster", lay.CustodianCluster()))
		files, _ := filepath.Glob(filepath.Join(place, "*.dsvbackup"))
		backups = append(backups, files...)
	}
	w.restored, err = cluster.Start(ctx, cluster.Options{Dir: t.TempDir(), Partitions: 2, Restore: backups, Init: []string{"--fingerprint", top.Cluster.ID}})
	must(t, err)
	t.Cleanup(func() { _ = w.restored.Close() })
	return w
}

func (w twins) ctl(c *cluster.Cluster, args ...string) (string, error) {
	out, err := c.Ctl(w.ctx, args...).CombinedOutput()
	return string(out), err
}

func (w twins) ok(out string, err error) {
	w.Helper()
	if err != nil {
		w.Fatalf("%v\n%s", err, out)
	}
}

// writes makes a secret in the living cluster.
func (w twins) writes(key string) {
	w.Helper()
	cl, err := w.living.Client()
	must(w.T, err)
	defer cl.Close()
	path, _ := dsv.ParsePath("app", key)
	w.ok(key, cluster.Retry(w.ctx, 30*time.Second, func() error {
		_, err := cl.Create(w.ctx, path, dsv.SecretOf([]byte("v")), nil)
		return err
	}))
}

// restore unseals the restored nodes and runs dsvctl log rebuild from dir, until that says want.
func (w twins) restore(dir, want string, more ...string) {
	w.Helper()
	lay, out := w.living.Layout(), ""
	err := cluster.Retry(w.ctx, time.Minute, func() error {
		for _, name := range []string{"person-1", "person-2"} { // it fails for the nodes without a backup
			_, _ = w.ctl(w.restored, "unseal", lay.CustodianKey(name), "--cluster", w.restored.Layout().CustodianCluster())
		}
		if out, _ = w.ctl(w.restored, append([]string{"log", "rebuild", "--yes", "--dir", dir, "--with", lay.OperatorKey(1), "--trust", "n1,n2,n3"}, more...)...); !strings.Contains(out, want) {
			return os.ErrNotExist
		}
		return nil
	})
	w.ok(out, err)
}

// copyOfDir copies the directory of the restore, without the nodes' data.
func (w twins) copyOfDir() setup.Layout {
	to := w.TempDir()
	out, err := exec.Command("sh", "-c", `tar -C "$0" --exclude=data -c . | tar -C "$1" -xp`, w.restored.Layout().Dir, to).CombinedOutput()
	w.ok(string(out), err)
	return setup.Layout{Dir: to}
}

// revoked wants that the restored cluster serves its new token, and no old one.
func (w twins) revoked() {
	w.Helper()
	must(w.T, cluster.Retry(w.ctx, time.Minute, func() error { return w.restored.Ctl(w.ctx, "secret", "get", "-n", "app", "FIRST").Run() }))
	if _, err := w.ctl(w.restored, "secret", "get", "-n", "app", "FIRST", "--token-file", w.living.Layout().Token()); err == nil {
		w.Error("an old token counts in the restored cluster")
	}
}

// The operator practises a restore with an active key. An attacker has a node of the practice and one of the living
// cluster, and copies all that was signed for the practice into the living logs.
func TestAPracticeSignsNothingThatCountsElsewhere(t *testing.T) {
	long.Only(t)
	w := startTwins(t)
	lay, dir := w.living.Layout(), w.restored.Layout().Dir

	// Without one of its keys the directory is not known as that of a restore. It must not sign the end of the log.
	part := w.copyOfDir()
	must(t, os.Remove(part.MemberKey("n5")))
	w.restore(part.Dir, "is not the directory that dsvctl restore created", "--close", "--newest")

	w.restore(dir, "the new topics are complete")
	w.revoked()
	signed := signedRecords(w.ctx, t, w.restored, 1)
	if n := lists.Count(signed, func(m *metapb.Record) bool {
		return m.GetSetting().GetType() == auth.TokenType && len(m.GetSetting().GetValue()) == 0
	}); n != 2 {
		t.Fatalf("the restore has revoked %d tokens, not both", n)
	}
	must(t, cluster.Retry(w.ctx, time.Minute, func() error { // when all nodes are there
		return w.restored.Ctl(w.ctx, "log", "rebuild", "--yes", "--close", "--dir", dir, "--with", lay.OperatorKey(1)).Run()
	}))
	mark := signedRecords(w.ctx, t, w.restored, 2)[0]
	must(t, w.restored.Close())

	l := logOf(w.ctx, t, w.living, 0)
	for _, m := range signed {
		must(t, recovery.Append(w.ctx, l, m, l.Partitions()...))
	}
	cl, err := w.living.Client()
	must(t, err)
	defer cl.Close()
	_, err = w.living.Issue(w.ctx, cl, auth.TokenRequest{Name: "after the copies", Prefixes: []string{"app"}, Verbs: []string{"read"}})
	must(t, err)
	w.writes("AFTER_THE_COPIES")

	// He is the first in each new log. His marks spoil none, and his CONFIG only the log with its number.
	rebuild := func(generation int, copies []*metapb.Record) (string, error) {
		ctx, stop := context.WithCancel(w.ctx)
		l, err := commitlog.New(logConfig(t, w.living, lay.Node("n1"), generation))
		must(t, err)
		defer l.Close()
		var attacker sync.WaitGroup
		defer attacker.Wait()
		defer stop()
		attacker.Go(func() {
			for ctx.Err() == nil && l.Connect(ctx, nil) != nil {
				time.Sleep(time.Millisecond)
			}
			for _, m := range copies {
				if err := recovery.Append(ctx, l, m, commitlog.Control); err != nil {
					t.Errorf("the thief in log %d: %v", generation, err)
				}
			}
		})
		return w.ctl(w.living, "log", "rebuild", "--yes", "--close", "--dir", lay.Dir, "--with", lay.OperatorKey(1))
	}
	if out, err := rebuild(1, signed); err == nil {
		t.Fatalf("the spoiled log counts:\n%s", out)
	}
	w.ok(rebuild(2, append(signed, mark)))
	w.writes("IN_THE_NEXT_LOG")
	w.ok(w.ctl(w.living, "operator", "replace", "--yes", "--dir", lay.Dir, "--with", lay.OperatorKey(1)))
	w.writes("AFTER_A_CHANGE_OF_KEYS")
}

// A restore breaks off after its CONFIG, its topics are deleted, and it begins again from a copy of the directory. An attacker
// has kept that CONFIG. If the second run signed the same, he could put it ahead of the revocations, and so void them.
func TestARestoreSignsNoConfigTwice(t *testing.T) {
	long.Only(t)
	w := startTwins(t)
	must(t, w.living.Close())
	lay, first := w.restored.Layout(), w.copyOfDir().Dir
	must(t, os.WriteFile(filepath.Join(first, "admin.token"), []byte("x"), 0o600))
	w.restore(first, "does not hold a token")
	signed := signedRecords(w.ctx, t, w.restored, 1)
	must(t, w.restored.LoseLog(w.ctx))
	must(t, commitlog.Init(w.ctx, logConfig(t, w.restored, lay.Operator(), 1)))
	l := logOf(w.ctx, t, w.restored, 1)
	for _, m := range signed {
		if m.GetConfig() != nil {
			must(t, recovery.Append(w.ctx, l, m, commitlog.Control))
		}
	}
	w.restore(lay.Dir, "the new topics are complete")
	w.revoked()
}

// logConfig reaches a generation of the log with the certificate in a directory.
func logConfig(t *testing.T, c *cluster.Cluster, dir string, generation int) commitlog.Config {
	top, err := setup.LoadTopology(c.Layout().Topology())
	must(t, err)
	own, err := identity.Load(setup.Identity(dir))
	must(t, err)
	key, err := identity.ReadKeyFile(filepath.Join(c.Layout().Node("n1"), "log.key"))
	must(t, err)
	return commitlog.Config{Brokers: top.Log.Brokers, TLS: own.BrokerTLS, Cluster: top.Cluster.Name, ClusterID: top.Cluster.ID,
		Generation: generation, Partitions: top.Log.Partitions, Key: key, Incarnation: dsv.NewIncarnation()}
}

// logOf opens a generation of the log, as one of its nodes could.
func logOf(ctx context.Context, t *testing.T, c *cluster.Cluster, generation int) *commitlog.Log {
	l, err := commitlog.Open(ctx, logConfig(t, c, c.Layout().Node("n1"), generation))
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// signedRecords returns the CONFIGs and settings in a generation of the log.
func signedRecords(ctx context.Context, t *testing.T, c *cluster.Cluster, generation int) (all []*metapb.Record) {
	l := logOf(ctx, t, c, generation)
	end, err := l.EndOffset(ctx, commitlog.Control)
	must(t, err)
	must(t, recovery.Read(ctx, l, 10*time.Second, func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		if rec.Partition == commitlog.Control && (m.GetConfig() != nil || m.GetSetting() != nil) {
			all = append(all, m)
		}
		return rec.Partition == commitlog.Control && rec.Offset+1 >= end, nil
	}))
	return all
}
