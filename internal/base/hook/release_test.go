package hook_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// Even a stripped program names the package and the file of each of its functions, inlined ones included. Only those
// functions can reach the handlers.
func TestAReleaseHasNoHooks(t *testing.T) {
	dir, err := programs.Dir()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"dsvnode", "dsvctl"} {
		program, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(program, []byte("internal/base/disk.")) {
			t.Fatalf("%s does not name its functions, so this test is blind", name)
		}
		for _, trace := range []string{"internal/base/hook", hook.ErrDropped.Error(), string(hook.BeforeCommit)} {
			if bytes.Contains(program, []byte(trace)) {
				t.Errorf("%s contains %q", name, trace)
			}
		}
	}
}

func TestArgumentsStayOnTheStack(t *testing.T) {
	allocations := testing.AllocsPerRun(10, func() {
		var key [32]byte
		hook.ValueSealed(key[:], hook.Clone(key[:]), [][]byte{key[:]})
		hook.RowPut(key[:], key[:])
		hook.MessageReceived(key[:], key)
		hook.AfterRecord(&key, key, key)
		hook.FailPoint(hook.BeforeSync, key, &key)
	})
	if allocations > 0 {
		t.Errorf("the hooks allocate %v times", allocations)
	}
}
