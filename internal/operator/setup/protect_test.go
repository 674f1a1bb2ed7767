package setup

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/meta"
)

func TestTheFirstConfigProtectsWhatTheTopologyLists(t *testing.T) {
	top := topology("127.0.0.1:1")
	for _, bad := range []string{"", "pay/*", "pay:KEY", "a b"} {
		top.Protected = []string{bad}
		if err := top.Check(); err == nil {
			t.Errorf("%q counts as a prefix", bad)
		}
	}
	top.Protected = []string{"pay/eu", "pay", "bank"}
	noFault(t, top.Check())
	noFault(t, top.Found(NewKeys(&top)))
	_, first, err := top.config()
	if err != nil || first.Protected.String() != "bank, pay" {
		t.Errorf("%v is protected: %v", first.Protected, err)
	}
}

func TestARestoreBelowTheLevelDropsNoPrefixInSilence(t *testing.T) {
	_, err := protectedAfterRestore(&Topology{Protected: []string{"pay"}}, meta.Config{Level: meta.ProtectedLevel - 1})
	if err == nil || !strings.Contains(err.Error(), "cannot protect pay") {
		t.Error(err)
	}
}
