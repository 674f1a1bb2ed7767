package setup

import (
	"crypto/tls"
	"io"
	"testing"

	"github.com/dsvault/dsv/internal/identity"
)

func TestOnlyNodesGetTheBalancersNames(t *testing.T) {
	o := Options{Dir: t.TempDir(), Topology: topology("127.0.0.1:9094"), Offline: true}
	o.Topology.Names = []string{"dsv.example.com", "192.0.2.1"}
	if err := Run(t.Context(), o, io.Discard); err != nil {
		t.Fatal(err)
	}
	r, err := View(o.Dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, owner := range r.owners() {
		files := Identity(owner.dir)
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range o.Topology.Names {
			has := pair.Leaf.VerifyHostname(name) == nil
			if has != (owner.role == identity.RoleNode) {
				t.Errorf("%s %s has the name %s: %t", owner.role, owner.name, name, has)
			}
		}
	}
}
