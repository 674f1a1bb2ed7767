package setup

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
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
		if nodes = those(nodes, func(n *reported) bool { return n.ID == "n1" }); !bytes.Equal(nodes[0].Member, want) {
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
