package configtest

import (
	"path/filepath"
	"testing"
)

// ManualPages returns the README and the pages of the manual, for a test that runs two folders below the root.
// It leaves out the design pages and the decisions, whose YAML is no example to copy.
func ManualPages(t *testing.T) []string {
	t.Helper()
	pages := []string{"../../README.md"}
	for _, folder := range []string{"guide", "install", "operate", "reference", "runbooks"} {
		found, err := filepath.Glob(filepath.Join("../../docs", folder, "*.md"))
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, found...)
	}
	return pages
}
