package setup_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

// TestCustodians: each custodian gets a file that is enough to unseal every node, or keeps a
// key that nobody else ever had. Running init again changes no key.
func TestCustodians(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := custodian.GenerateKeyFiles("carol"); err != nil {
		t.Fatal(err)
	}
	l := setup.Layout{Dir: filepath.Join(t.TempDir(), "cluster")}
	o := setup.Options{Dir: l.Dir, Topology: setuptest.Topology("127.0.0.1:9094"), Custodians: "2/alice,bob,carol.pub", Offline: true}
	out := setuptest.Init(t, o)
	for _, name := range []string{"alice", "bob"} {
		k, err := custodian.ReadKey(l.CustodianKey(name))
		if err != nil {
			t.Fatal(err)
		}
		if c := k.Cluster; c.Name != "prod" || len(c.Nodes) != 5 || c.Nodes[0].API != "127.0.0.1:8000" || c.CA == "" {
			t.Errorf("%s knows %+v", name, c)
		}
		if !strings.Contains(out, "\n  "+l.CustodianKey(name)) {
			t.Errorf("nobody says where the key of %s belongs:\n%s", name, out)
		}
	}
	if setup.Exists(l.CustodianKey("carol")) {
		t.Error("carol has a second key")
	}
	if c, err := custodian.ReadCluster(l.CustodianCluster()); err != nil || len(c.Nodes) != 5 {
		t.Errorf("what carol needs: %+v, %v", c, err)
	}
	before, err := custodian.ReadGroup(filepath.Join(l.Node("n5"), setup.CustodiansFile))
	if err != nil || before.Threshold != 2 || len(before.Custodians) != 3 {
		t.Fatalf("a node has %+v, %v", before, err)
	}
	if again := setuptest.Init(t, o); strings.Contains(again, "made") {
		t.Errorf("a second run:\n%s", again)
	}
	o.Custodians = "2/3"
	setuptest.Refuse(t, o, dsv.KindConflict, "other key custodians")
	for _, wrong := range []string{"3", "1/3", "4/3", "2/99", "2/alice,alice", "2/a b,c", "2/alice,nobody.pub", "x/3"} {
		setuptest.Refuse(t, setup.Options{Dir: filepath.Join(t.TempDir(), "x"), Topology: o.Topology, Custodians: wrong, Offline: true}, dsv.KindInvalid, "")
	}

	if err := os.RemoveAll(l.Node("n5")); err != nil { // it was carried to its machine
		t.Fatal(err)
	}
	out = ""
	for _, asked := range []string{"2/alice,dana,erin", "2/alice,dana,erin"} {
		var said strings.Builder
		if err := setCustodians(l.Dir, asked, &said); err != nil {
			t.Fatal(err)
		}
		out += said.String()
	}
	after, err := custodian.ReadGroup(filepath.Join(l.Node("n5"), setup.CustodiansFile))
	if err != nil || len(after.Custodians) != 3 || !reflect.DeepEqual(after.Custodians[0], before.Custodians[0]) || after.Custodians[1].Name != "dana" {
		t.Errorf("a node has %+v, %v", after, err)
	}
	if strings.Count(out, "made  people/dana.key\n") != 1 || !strings.Contains(out, "bob is no longer one of them") {
		t.Errorf("what is to be done:\n%s", out)
	}
	if err := setCustodians(l.Dir, "2/alice,dana,bob", io.Discard); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("the key of bob, who was dismissed, counts again: %v", err)
	}
	var said strings.Builder
	err = errors.Join(custodian.GenerateKeyFiles("alice"), setCustodians(l.Dir, "2/alice.pub,dana,erin", &said))
	if out := said.String(); err != nil || !strings.Contains(out, "alice has a NEW KEY") || strings.Contains(out, "\n  "+l.CustodianKey("alice")) {
		t.Errorf("a file of public keys replaces the key of alice: %v\n%s", err, out)
	}
	if strings.Contains(said.String(), "keys rotate") {
		t.Errorf("one former key opens nothing:\n%s", &said)
	}
	err = setCustodians(l.Dir, "2/dana,fay,gus", &said)
	if err != nil || !strings.Contains(said.String(), "until you run dsvctl keys rotate") {
		t.Errorf("two former keys open the nodes: %v\n%s", err, &said)
	}
	if err := setCustodians(t.TempDir(), "2/3", io.Discard); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("people of no cluster: %v", err)
	}
}

// TestPrivateKeysAreNowhereElse: none is ever in a folder for temporary files, where a crash
// would leave it.
func TestPrivateKeysAreNowhereElse(t *testing.T) {
	tmp, long := t.TempDir(), time.Now().Add(-time.Hour).Truncate(time.Second)
	if err := os.Chtimes(tmp, long, long); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "cluster")
	t.Setenv("TMPDIR", tmp)
	setuptest.Init(t, setup.Options{Dir: dir, Topology: setuptest.Topology("127.0.0.1:9094"), Offline: true})
	if info, err := os.Stat(tmp); err != nil || !info.ModTime().Equal(long) {
		t.Errorf("a file was in %s: %v", tmp, err)
	}
}

// The operator has handed out the keys, and emptied the folder. A name that stays must keep its key all the same.
func TestCustodiansKeepTheirKeysWithoutTheFolder(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	before, _ := setup.ReadCustodians(l)
	files, _ := filepath.Glob(filepath.Join(l.Dir, "people", "*"))
	for _, f := range files {
		_ = os.Remove(f)
	}
	err := setCustodians(l.Dir, "2/person-1,person-2,dana", new(strings.Builder))
	if after, _ := setup.ReadCustodians(l); err != nil || !before.Custodians[0].SameKey(after.Custodians[0]) {
		t.Error("person-1 has another key:", err)
	}
}

func setCustodians(dir, asked string, out io.Writer) error {
	return setuptest.RunIn(dir, out, func(r *setup.Directory) error { return r.SetCustodians(asked) })
}
