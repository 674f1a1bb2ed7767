package setup

import (
	"bytes"
	"crypto/ed25519"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/recovery"
)

// newRestore makes the directory of a cluster, and returns it with the options that restore it and an operator key.
func newRestore(t *testing.T) (old Layout, o Options, key ed25519.PrivateKey) {
	ownMachines := func() Topology {
		top := topology("m1:9094")
		top.Nodes = crypt.Must(ParseNodes("n1=m1,n2=m2,n3=m3,n4=m4,n5=m5"))
		top.Keepers.Keepers = crypt.Must(ParseKeepers("k1=m1,k2=m2,k3=m3"))
		return top
	}
	old = Layout{t.TempDir()}
	do(t, Options{Dir: old.Dir, Topology: ownMachines(), Offline: true})
	configs, conf, err := crypt.Must(View(old.Dir)).known()
	if err != nil {
		t.Fatal(err)
	}
	o = Options{Dir: filepath.Join(t.TempDir(), "new"), Topology: ownMachines(), Bundles: true}
	for _, id := range conf.Members[:3] {
		header := recovery.Header{ClusterID: conf.ClusterID, Node: id, Configs: meta.WriteChain(configs)}
		o.Restore = append(o.Restore, Backup{File: "file", SHA256: "sum-of-" + string(id), Header: header})
	}
	return old, o, crypt.Must(OperatorKey(old.OperatorKey(1)))
}

// The brokers of a restore must be formatted, and its nodes held back, until a rebuild has completed the log.
func TestARestoreLastsUntilItsLogIsComplete(t *testing.T) {
	old, o, key := newRestore(t)
	do(t, o)
	r := crypt.Must(View(o.Dir))
	expect := func(when string, want Stage, wantRestore RestoreStage) {
		t.Helper()
		if got, err := r.OwnKafka(io.Discard).Stage(); got != want || err != nil {
			t.Errorf("%s, the stage is %d, want %d: %v", when, got, want, err)
		}
		if err := r.RefreshBundles(); err != nil {
			t.Fatal(err)
		}
		b := crypt.Must(bundle.Decode(bytes.NewReader(crypt.Must(os.ReadFile(r.lay.Bundle("m1"))))))
		if (b.Hold != "") != (want == Restoring) {
			t.Errorf("%s, the hold is %q", when, b.Hold)
		}
		d, err := OpenRestore(o, key, io.Discard)
		if err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		defer d.Close()
		if d.Stage() != wantRestore {
			t.Errorf("%s, the restore is at stage %d, want %d", when, d.Stage(), wantRestore)
		}
	}
	expect("at first", Restoring, BeforeLog)

	configs, conf, _ := crypt.Must(View(old.Dir)).known()
	if err := r.remember(configs); err != nil {
		t.Fatal(err)
	}
	expect("while the log is written", Restoring, LogBegun)

	next := conf
	next.MemberKeys = lists.Map(conf.Members, r.memberKey)
	if err := r.remember(append(configs, crypt.Must(next.Sign(key, conf)))); err != nil {
		t.Fatal(err)
	}
	expect("with a complete log", InService, LogBegun)

	if err := os.Remove(r.lay.restored()); err != nil {
		t.Fatal(err)
	}
	expect("at the end", InService, LogDone)
}

func TestOpenRestoreRefusesTheOldDirectoryAndAStrangersKey(t *testing.T) {
	old, o, key := newRestore(t)
	_, _, stranger := newRestore(t)
	if _, err := OpenRestore(o, stranger, io.Discard); dsv.KindOf(err) != dsv.KindInvalid || exists(o.Dir) {
		t.Errorf("with another key: %v", err)
	}
	o.Dir = old.Dir
	if _, err := OpenRestore(o, key, io.Discard); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("in the old directory: %v", err)
	}
}

func TestARepeatedRestoreKnowsItsEarlierBackups(t *testing.T) {
	_, o, key := newRestore(t)
	do(t, o)
	o.Restore[1].SHA256 = "newer"
	o.Restore[2].Node = "n4"
	o.Restore[2].SHA256 = "sum-of-n4"
	d, err := OpenRestore(o, key, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	changed := func() []dsv.NodeID {
		return slices.DeleteFunc(d.t.members(), func(id dsv.NodeID) bool { return !d.BackupChanged(id) })
	}
	if got := changed(); !slices.Equal(got, []dsv.NodeID{"n2", "n3", "n4"}) {
		t.Errorf("the backups of %v count as changed", got)
	}
	if err := d.NoteBackups(); err != nil || len(changed()) > 0 {
		t.Errorf("after noting them, those of %v still do: %v", changed(), err)
	}
}
