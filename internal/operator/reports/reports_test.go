package reports_test

import (
	"bytes"
	"io"
	"os"
	"testing"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/reports"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

// A command asks a node for one key, and never for one that its directory knows to be replaced.
func TestWhichKeyANodeMustProve(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	r, file := setuptest.View(t, l, io.Discard), l.MemberKey("n1")
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	asks := func(when string, want []byte) {
		t.Helper()
		nodes, err := reports.Nodes(r, key)
		setuptest.Must(t, err)
		if nodes = reports.Filter(nodes, func(n *reports.Node) bool { return n.ID == "n1" }); !bytes.Equal(nodes[0].Member, want) {
			t.Errorf("%s: the key is %x, not %x", when, nodes[0].Member, want)
		}
	}
	first := r.MemberKey("n1")
	asks("after init", first)
	setuptest.Must(t, os.Rename(file, file+".first"))
	asks("the folder was carried away", first)
	setuptest.Must(t, rekey.Replace(t.Context(), r, key, "n1"))
	second := r.MemberKey("n1")
	if first == nil || second == nil {
		t.Fatal("a key is missing")
	}
	asks("after new-key", second)
	setuptest.Must(t, os.Rename(file+".first", file))
	asks("another copy has replaced it", second)
	setuptest.Must(t, os.Remove(file))
	asks("it is replaced and carried away", second)
	setuptest.Must(t, os.Remove(l.KnownConfigs()))
	asks("the list of CONFIGs is deleted too", nil)
	restored := identity.NewKey()
	setuptest.Must(t, identity.WriteKeyFile(file, restored))
	asks("after a restore, or without the list of CONFIGs", setuptest.Public(restored))
}
