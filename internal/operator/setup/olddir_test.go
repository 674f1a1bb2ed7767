package setup

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/tests/kit/configtest"
)

func TestOldDirectoryIsLeftAlone(t *testing.T) {
	dir := configtest.OldDirectory(t)
	top, err := load(t, goodTopology)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(dir string) {
		t.Helper()
		for _, topology := range []Topology{{}, top} {
			configtest.RefusesOld(t, dir, func() error {
				return Run(t.Context(), Options{Dir: dir, Topology: topology, Offline: true}, io.Discard)
			})
		}
		configtest.RefusesOld(t, dir, func() error {
			_, err := Open(dir, io.Discard)
			return err
		})
	}
	refused(dir)
	refused(filepath.Join(dir, "nodes", "n1"))

	// Somebody may have rewritten the topology in today's form.
	if err := os.WriteFile(Layout{dir}.Topology(), []byte(goodTopology), 0o600); err != nil {
		t.Fatal(err)
	}
	refused(dir)
}
