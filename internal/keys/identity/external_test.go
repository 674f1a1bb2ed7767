package identity

import (
	"testing"
	"time"
)

// TestLoadExternal: towards external brokers, their CA counts, not ours; new files are in use as soon as they are read;
// and without a certificate none is shown.
func TestLoadExternal(t *testing.T) {
	corp, next := mustCA(t, domain), mustCA(t, domain)
	all := func(ID) error { return nil }
	old, renewed := mustIdentity(t, corp, RoleBroker, "b", "localhost"), mustIdentity(t, next, RoleBroker, "b", "localhost")
	f := secret(t, issueFiles(t, corp, corp, RoleOperator, "dsv", time.Hour))
	both, err := LoadExternal(f)
	if err != nil {
		t.Fatal(err)
	}
	alone, err := LoadExternal(Files{CA: f.CA})
	if err != nil {
		t.Fatal(err)
	}
	check := func(what string, server, client *Identity, asked, works bool) {
		t.Helper()
		tc := server.HTTPServerTLS()
		if asked {
			tc = server.ServerTLS(all)
		}
		if _, _, serr, cerr := shake(tc, client.BrokerTLS("localhost")); (serr == nil && cerr == nil) != works {
			t.Errorf("%s: server %v, client %v", what, serr, cerr)
		}
	}
	check("their authority", old, both, true, true)
	check("another authority", renewed, both, true, false)
	check("no certificate asked for", old, alone, false, true)
	check("a certificate asked for", old, alone, true, false)
	put(t, f, issueFiles(t, next, next, RoleOperator, "dsv", time.Hour))
	for _, i := range []*Identity{both, alone} {
		if changed, err := i.Reload(); err != nil || !changed {
			t.Errorf("new files are not read: %v, %v", changed, err)
		}
	}
	check("new files", renewed, both, true, true)
	check("new authority", renewed, alone, false, true)
	check("the old authority", old, both, true, false)
}
