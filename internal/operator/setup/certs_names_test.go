package setup_test

import (
	"crypto/tls"
	"io"
	"testing"

	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

func TestOnlyNodesGetTheBalancersNames(t *testing.T) {
	o := setup.Options{Dir: t.TempDir(), Topology: setuptest.Topology("127.0.0.1:9094"), Offline: true}
	o.Topology.Names = []string{"dsv.example.com", "192.0.2.1"}
	if err := setup.Run(t.Context(), o, io.Discard); err != nil {
		t.Fatal(err)
	}
	l := setup.Layout{Dir: o.Dir}
	isNode := map[string]bool{l.Broker(): false, l.Operator(): false}
	for _, n := range o.Topology.Nodes {
		isNode[l.Node(n.ID)] = true
	}
	for _, k := range o.Topology.Keepers.Keepers {
		isNode[l.Keeper(k.Keeper)] = false
	}
	for folder, want := range isNode {
		files := setup.Identity(folder)
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range o.Topology.Names {
			has := pair.Leaf.VerifyHostname(name) == nil
			if has != want {
				t.Errorf("%s has the name %s: %t", folder, name, has)
			}
		}
	}
}
