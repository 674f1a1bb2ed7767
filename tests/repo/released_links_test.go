package repo

import (
	"os"
	"strings"
	"testing"
)

// TestReleasedLinksStillWork checks each page and heading that a release prints. Those programs and alerts stay in use
// after the manual has changed, so a page that moves must leave one behind that points to its new place.
func TestReleasedLinksStillWork(t *testing.T) {
	list, err := os.ReadFile("testdata/released_links.txt")
	if err != nil {
		t.Fatal(err)
	}
	docs := documents(t)
	found := 0
	for line := range strings.Lines(string(list)) {
		link := strings.TrimSpace(line)
		if link == "" || strings.HasPrefix(link, "#") {
			continue
		}
		found++
		file, anchor, _ := strings.Cut(link, "#")
		if err := checkTarget(docs, file, anchor); err != nil {
			t.Errorf("a release prints %s, but %v", link, err)
		}
	}
	if found < 100 {
		t.Errorf("the list has only %d links", found)
	}
}
