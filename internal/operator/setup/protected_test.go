package setup_test

import (
	"testing"

	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

func TestTheFirstConfigProtectsWhatTheTopologyLists(t *testing.T) {
	top := setuptest.Topology("127.0.0.1:1")
	for _, bad := range []string{"", "pay/*", "pay:KEY", "a b"} {
		top.Protected = []string{bad}
		if err := top.Check(); err == nil {
			t.Errorf("%q counts as a prefix", bad)
		}
	}
	top.Protected = []string{"pay/eu", "pay", "bank"}
	setuptest.Must(t, top.Check())
	setuptest.Must(t, top.SignFirstConfig(setup.NewKeys(&top)))
	_, first, err := setup.FirstConfig(&top)
	if err != nil || first.Protected.String() != "bank, pay" {
		t.Errorf("%v is protected: %v", first.Protected, err)
	}
}
