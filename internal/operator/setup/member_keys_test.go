package setup

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A command asks a node for one key, and never for one that its directory knows to be replaced.
func TestWhichKeyANodeMustProve(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	r, file := commandIn(t, l, io.Discard), l.MemberKey("n1")
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	asks := func(when string, want []byte) {
		t.Helper()
		nodes, err := r.nodes(key)
		noFault(t, err)
		if nodes = filter(nodes, func(n *reported) bool { return n.ID == "n1" }); !bytes.Equal(nodes[0].Member, want) {
			t.Errorf("%s: the key is %x, not %x", when, nodes[0].Member, want)
		}
	}
	first := r.memberKey("n1")
	asks("after init", first)
	noFault(t, os.Rename(file, file+".first"))
	asks("the folder was carried away", first)
	noFault(t, r.ReplaceKey(t.Context(), key, "n1"))
	second := r.memberKey("n1")
	if first == nil || second == nil {
		t.Fatal("a key is missing")
	}
	asks("after new-key", second)
	noFault(t, os.Rename(file+".first", file))
	asks("another copy has replaced it", second)
	noFault(t, os.Remove(file))
	asks("it is replaced and carried away", second)
	noFault(t, os.Remove(l.known()))
	asks("the list of CONFIGs is deleted too", nil)
	restored := identity.NewKey()
	noFault(t, identity.WriteKeyFile(file, restored))
	asks("after a restore, or without the list of CONFIGs", public(restored))
}

// A copy of the directory was made while a replacement was under way, and has kept the file of that run.
func TestALeftOverKeyNeverCountsAgain(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	r := commandIn(t, l, io.Discard)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	for node, file := range map[dsv.NodeID]string{"": l.OperatorKey(2), "n1": l.MemberKey("n1")} {
		noFault(t, r.ReplaceKey(t.Context(), key, node))
		stolen, err := os.ReadFile(file)
		noFault(t, err)
		noFault(t, r.ReplaceKey(t.Context(), key, node))
		noFault(t, os.WriteFile(file+".new", stolen, 0o600))
		if err := r.ReplaceKey(t.Context(), key, node); err == nil || !strings.Contains(err.Error(), "counted before") {
			t.Errorf("%s: %v", file, err)
		}
		noFault(t, os.Remove(file+".new"))
		noFault(t, r.ReplaceKey(t.Context(), key, node))
	}
}

// Keys that were replaced are not those of a restore: one lying node could else have them signed into a new log.
func TestOnlyARestoreHasNewKeys(t *testing.T) {
	long.Only(t)
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	r := commandIn(t, l, io.Discard)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	first, _, err := r.known()
	noFault(t, err)
	noFault(t, r.noteRestore()) // the directory once came from a restore
	for _, id := range r.t.members() {
		noFault(t, r.ReplaceKey(t.Context(), key, id))
	}
	if rebuildIn(r).restoredKeys(first) != nil {
		t.Error("a node that leaves CONFIGs out makes it a restore")
	}
	noFault(t, r.noteRestore())
	if rebuildIn(r).restoredKeys(first) == nil {
		t.Error("the keys of a restore do not count")
	}
	for _, id := range r.t.members() { // as in an older copy
		old, err := os.ReadFile(l.MemberKey(id))
		noFault(t, err)
		noFault(t, r.ReplaceKey(t.Context(), key, id))
		noFault(t, os.WriteFile(l.MemberKey(id), old, 0o600))
	}
	if all, _, err := r.known(); err != nil || rebuildIn(r).restoredKeys(all) != nil {
		t.Errorf("keys that were replaced count as new: %v", err)
	}
}

// The folder of a new node was begun as a copy of another one.
func TestANewMemberGetsNoOldKey(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	r := commandIn(t, l, io.Discard)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	noFault(t, r.copyFile(l.MemberKey("n2"), l.MemberKey("n6")))
	err = r.ChangeMembers(t.Context(), key, MemberChange{New: Node{ID: "n6", Host: "127.0.0.6"}})
	if err == nil || !strings.Contains(err.Error(), "has counted for another node") {
		t.Error(err)
	}
}

// A node adds a field to a signed CONFIG. With it, no node would read the new log, and the directory would keep it.
func TestNothingUnsignedStaysInAConfig(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	r := commandIn(t, l, io.Discard)
	all, _, err := r.known()
	noFault(t, err)
	want := meta.WriteChain(all)
	padded := func(with ...byte) []*reported {
		return []*reported{{Report: recovery.Report{Configs: [][]byte{append(bytes.Clone(want[0]), with...)}}}}
	}
	all, _, err = newestChain(padded(0x78, 1), r.t.Cluster.ID) // field 15 = 1
	noFault(t, err)
	if got := meta.WriteChain(all); !bytes.Equal(got[0], want[0]) {
		t.Error("the field stays")
	}
	if _, _, err = newestChain(padded(bytes.Repeat([]byte{0x78, 1}, meta.MaxRecord)...), r.t.Cluster.ID); err == nil {
		t.Error("a CONFIG that is longer than a record is unpacked")
	}
}

// Somebody has copied the file that init was first given over cluster.yaml.
func TestInitFoundsNoSecondCluster(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir, Offline: true})
	top, err := LoadTopology(l.Topology())
	noFault(t, err)
	top.Cluster.ID, top.Config = "", ""
	noFault(t, (&Runner{lay: l, t: top, out: io.Discard}).writeTopology())
	refuse(t, Options{Dir: l.Dir, Offline: true}, dsv.KindConflict, "lacks the id of the cluster")
}
