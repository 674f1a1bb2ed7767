package setup_test

import (
	"net"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// TestInitLogWithoutFiles: CONFIG everywhere and one token, from what is in
// memory alone; there is only ever one first token.
func TestInitLogWithoutFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	issue := func(role identity.Role, name string, hosts ...string) *identity.Identity {
		cert, key, err := ca.Issue(role, name, hosts, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		id, err := identity.FromPEM(ca.PEM(), cert, key)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	all := func(identity.ID) error { return nil }
	b, err := faults.StartBroker(commitlog.BrokerConfig{NetListen: func(string, string) (net.Listener, error) { return ln, nil }, Memory: true, TLS: issue(identity.RoleBroker, "broker", "127.0.0.1").ServerTLS(all)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = b.Close() }()
	o := setup.LogOptions{Topology: setuptest.Topology(ln.Addr().String()), Identity: issue(identity.RoleOperator, "operator"), Key: identity.NewKey()}
	if err := o.Topology.Check(); err != nil {
		t.Fatal(err)
	}
	keys := setup.NewKeys(&o.Topology)
	o.Operator = setuptest.Signer(keys.Operators[1])
	if err := o.Topology.SignFirstConfig(keys); err != nil {
		t.Fatal(err)
	}
	text, _, err := setup.InitLog(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	made, err := auth.ParseToken(text.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	w := setup.LogAccess{LogOptions: o}
	l, found, err := w.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if len(found.Configured) != o.Topology.Log.Partitions+1 || !found.Made[made.ID] {
		t.Errorf("%d partitions have CONFIG, the log has made %v; the text is of %s", len(found.Configured), found.Made, made.ID)
	}
	if _, _, err := setup.InitLog(t.Context(), o); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("a second first token: %v", err)
	}
}
