package release

import (
	"os/exec"
	"slices"
	"testing"
)

func TestUseOwnModuleKeepsOtherFlags(t *testing.T) {
	for _, flags := range []string{"-trimpath -modfile=/a/go.mod", "-trimpath '-modfile=/a b/go.mod'"} {
		t.Setenv("GOFLAGS", flags)
		cmd := exec.Command("go")
		UseOwnModule(cmd)
		if !slices.Contains(cmd.Environ(), "GOFLAGS=-trimpath -buildvcs=false") {
			t.Errorf("%s gives other flags than -trimpath and -buildvcs", flags)
		}
	}
}
