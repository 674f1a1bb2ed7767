package configtest

import (
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// ManualPages returns the README and the pages of the manual.
// It leaves out the design pages and the decisions, whose YAML is no example to copy.
func ManualPages(t *testing.T) []string {
	t.Helper()
	root, err := programs.Root()
	if err != nil {
		t.Fatal(err)
	}
	pages := []string{filepath.Join(root, "README.md")}
	for _, folder := range []string{"guide", "install", "operate", "reference", "runbooks"} {
		found, err := filepath.Glob(filepath.Join(root, "docs", folder, "*.md"))
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, found...)
	}
	return pages
}
