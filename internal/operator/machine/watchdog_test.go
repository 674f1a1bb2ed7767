package machine

import (
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
)

func TestInstallTellsTheWatchdogItsNodes(t *testing.T) {
	r := newCluster(t)
	b := decoded(r.Bundle(r.Machines()[0]))
	f := newFixture(t)
	must(t, f.Install(t.Context(), b, Options{}))
	text := string(crypt.Must(os.ReadFile(f.Path(unitFolder, watchdogUnit+".d", dropInFile))))
	if !strings.HasSuffix(text, "\nEnvironment=NODES=n1=m1:8401,n2=m2:8401,n3=m3:8401\n") {
		t.Errorf("the drop-in is %q", text)
	}
	b.WatchedNodes["n1"] = "m1:8401\nUser=root"
	if b.Check() == nil {
		t.Error("an address can add a line to the unit")
	}
}
