package restore

import (
	"bytes"
	"crypto/ed25519"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
)

// newRestore makes the directory of a cluster, and returns it with the options that restore it and an operator key.
func newRestore(t *testing.T) (old setup.Layout, o Options, key ed25519.PrivateKey) {
	ownMachines := func() setup.Topology {
		top := setuptest.Topology("m1:9094")
		top.Nodes = crypt.Must(setup.ParseNodes("n1=m1,n2=m2,n3=m3,n4=m4,n5=m5"))
		top.Keepers.Keepers = crypt.Must(setup.ParseKeepers("k1=m1,k2=m2,k3=m3"))
		return top
	}
	old = setup.Layout{Dir: t.TempDir()}
	setuptest.Init(t, setup.Options{Dir: old.Dir, Topology: ownMachines(), Offline: true})
	configs, conf, err := crypt.Must(setup.View(old.Dir)).KnownConfigs()
	if err != nil {
		t.Fatal(err)
	}
	o = Options{Options: setup.Options{Dir: filepath.Join(t.TempDir(), "new"), Topology: ownMachines(), Bundles: true}}
	for _, id := range conf.Members[:3] {
		header := recovery.Header{ClusterID: conf.ClusterID, Node: id, Configs: meta.WriteChain(configs)}
		o.Backups = append(o.Backups, backupset.Backup{File: "file", SHA256: "sum-of-" + string(id), Header: header})
	}
	return old, o, crypt.Must(setup.OperatorKey(old.OperatorKey(1)))
}

// The brokers of a restore must be formatted, and its nodes held back, until a rebuild has completed the log.
func TestARestoreLastsUntilItsLogIsComplete(t *testing.T) {
	old, o, key := newRestore(t)
	byHand(t, o)
	r := crypt.Must(setup.View(o.Dir))
	expect := func(when string, want setup.Stage, wantRestore Stage) {
		t.Helper()
		if got, err := r.OwnKafka(io.Discard).Stage(); got != want || err != nil {
			t.Errorf("%s, the stage is %d, want %d: %v", when, got, want, err)
		}
		if err := r.RefreshBundles(); err != nil {
			t.Fatal(err)
		}
		b := crypt.Must(bundle.Decode(bytes.NewReader(crypt.Must(os.ReadFile(r.Layout().Bundle("m1"))))))
		if (b.Hold != "") != (want == setup.Restoring) {
			t.Errorf("%s, the hold is %q", when, b.Hold)
		}
		d, err := Open(o, key, io.Discard)
		if err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		defer d.Close()
		if d.Stage() != wantRestore {
			t.Errorf("%s, the restore is at stage %d, want %d", when, d.Stage(), wantRestore)
		}
	}
	expect("at first", setup.Restoring, BeforeLog)

	configs, conf, _ := crypt.Must(setup.View(old.Dir)).KnownConfigs()
	if err := r.RememberConfigs(configs); err != nil {
		t.Fatal(err)
	}
	expect("while the log is written", setup.Restoring, LogBegun)

	next := conf
	next.MemberKeys = lists.Map(conf.Members, r.MemberKey)
	if err := r.RememberConfigs(append(configs, crypt.Must(next.Sign(key, conf)))); err != nil {
		t.Fatal(err)
	}
	expect("with a complete log", setup.InService, LogBegun)

	if err := os.Remove(r.Layout().RestoreNotes()); err != nil {
		t.Fatal(err)
	}
	expect("at the end", setup.InService, LogDone)
}

func TestOpenRefusesTheOldDirectoryAndAnotherClustersKey(t *testing.T) {
	old, o, key := newRestore(t)
	_, _, otherKey := newRestore(t)
	if _, err := Open(o, otherKey, io.Discard); dsv.KindOf(err) != dsv.KindInvalid || setup.Exists(o.Dir) {
		t.Errorf("with another key: %v", err)
	}
	o.Dir = old.Dir
	if _, err := Open(o, key, io.Discard); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("in the old directory: %v", err)
	}
}

func TestARepeatedRestoreKnowsItsEarlierBackups(t *testing.T) {
	_, o, key := newRestore(t)
	byHand(t, o)
	o.Backups[1].Time = o.Backups[1].Time.Add(time.Second)
	o.Backups[2].Node = "n4"
	d, err := Open(o, key, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	changed := func() []dsv.NodeID {
		return slices.DeleteFunc(d.Topology.Members(), func(id dsv.NodeID) bool { return !d.BackupChanged(id) })
	}
	if got := changed(); !slices.Equal(got, []dsv.NodeID{"n2", "n3", "n4"}) {
		t.Errorf("the backups of %v count as changed", got)
	}
	if err := d.NoteBackups(); err != nil || len(changed()) > 0 {
		t.Errorf("after noting them, those of %v still do: %v", changed(), err)
	}
}
