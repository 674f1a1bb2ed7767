package setup

import (
	"bytes"
	"io"
	"os"
	"testing"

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
	asks("after init", r.memberKey("n1"))
	noFault(t, os.Rename(file, file+".first"))
	noFault(t, r.ReplaceKey(t.Context(), key, "n1"))
	second := r.memberKey("n1")
	if second == nil {
		t.Fatal("new-key has left no key")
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
