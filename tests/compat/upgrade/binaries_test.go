package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// nextLevel builds the programs of this tree as if they understood one more level of records, and returns their
// folder.
func nextLevel(t *testing.T) string {
	t.Helper()
	const declaration = "\n\tNewest = %d\n"
	source := filepath.Join(release.Root(t), "internal/format/format.go")
	text, err := os.ReadFile(source)
	if err != nil {
		t.Fatal(err)
	}
	changed := strings.Replace(string(text), fmt.Sprintf(declaration, format.Newest), fmt.Sprintf(declaration, format.Newest+1), 1)
	if changed == string(text) {
		t.Fatalf("%s does not say which level it understands", source)
	}

	var bin string
	err = release.Locked(t, "next-level", func(dir string) error {
		bin = filepath.Join(dir, "bin")
		replacement := filepath.Join(dir, "format.go.txt")
		overlayFile := filepath.Join(dir, "overlay.json")
		overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{source: replacement}})
		if err != nil {
			return err
		}
		err = errors.Join(os.WriteFile(replacement, []byte(changed), 0o644), os.WriteFile(overlayFile, overlay, 0o644))
		if err != nil {
			return err
		}
		return programs.Build(t.Context(), bin, "-buildvcs=false", "-overlay", overlayFile)
	})
	if err != nil {
		t.Fatal(err)
	}
	return bin
}
