package identity

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/tests/kit/workload"
)

// svids are identities of ca for one process: ROLE and NAME of each.
func svids(t *testing.T, ca *CA, who ...[2]string) (list []workload.SVID) {
	t.Helper()
	for _, w := range who {
		cert, key, err := ca.Issue(Role(w[0]), w[1], nil, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, workload.SVID{ID: ID{domain, domain, Role(w[0]), w[1]}.String(), Cert: cert, Key: key, Bundle: ca.PEM()})
	}
	return list
}

// TestWorkloadAPI: a process takes the identity of its role, waits for one, and uses new certificates and CAs as soon
// as it is told of them.
func TestWorkloadAPI(t *testing.T) {
	a, address := workload.Start(t)
	t.Setenv(SocketVar, address)
	old := mustCA(t, domain)
	go func() {
		a.SetSVIDs(svids(t, old, [2]string{"operator", "alice"})...) // none for a node yet
		a.SetSVIDs(svids(t, old, [2]string{"operator", "alice"}, [2]string{"node", "n1"})...)
	}()
	n1, err := FromWorkloadAPI(t.Context(), RoleNode, slog.New(slog.DiscardHandler))
	if err != nil || n1.ID() != (ID{domain, domain, RoleNode, "n1"}) {
		t.Fatalf("%v, %v", n1, err)
	}
	k1 := mustIdentity(t, old, RoleKeeper, "k1")
	meet := func(keeper *Identity) bool {
		_, _, serr, cerr := shake(keeper.ForRootKeys().ServerTLS(allowRole(RoleNode)), n1.ForRootKeys().ClientTLS(keeper.ID()))
		return serr == nil && cerr == nil
	}
	if !meet(k1) {
		t.Error("node and keeper of one authority do not meet")
	}
	next, err := old.Successor(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	a.SetSVIDs(svids(t, next, [2]string{"node", "n2"})...)                                          // somebody else's: refused
	a.HangUp()                                                                                      // the process comes back
	a.SetSVIDs(svids(t, next.WithoutOthers(), [2]string{"node", "n2"}, [2]string{"node", "n1"})...) // in whatever order
	k2 := mustIdentity(t, next, RoleKeeper, "k2")
	for end := time.Now().Add(10 * time.Second); !meet(k2); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the new authority is not in use")
		}
	}
	if meet(k1) {
		t.Error("the authority that was dropped still counts")
	}
	if n1.ID().Name != "n1" {
		t.Error("the identity became another one")
	}
	for _, away := range []bool{true, false} { // while it is, a start would wait
		if away {
			a.HangUp()
		} else {
			a.SetSVIDs(svids(t, next.WithoutOthers(), [2]string{"node", "n1"})...)
		}
		for end := time.Now().Add(10 * time.Second); n1.RejectsFiles() != away; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("the agent is away: %v, and the identity says the opposite", away)
			}
		}
	}
}

// The clock of a machine is set back to before its certificate. It takes no certificate of that age from others then.
func TestACertificateThatHasNotBegun(t *testing.T) {
	n1 := mustIdentity(t, mustCA(t, domain), RoleNode, "n1")
	synctest.Test(t, func(t *testing.T) { // it is 2000 there
		if !n1.Expired() {
			t.Error("it counts as good")
		}
	})
}
