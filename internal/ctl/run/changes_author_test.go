package run

import (
	"testing"

	"github.com/dsvault/dsv"
)

func TestAnAuthorsNameStaysText(t *testing.T) {
	name := dsv.Name{Namespace: "shop", Key: "KEY", LastChange: dsv.LastChange{AuthorName: "a\n\x1b&b"}}
	changes, err := changesOf([]dsv.Name{name})
	if err != nil {
		t.Fatal(err)
	}
	for goos, want := range map[string]string{"linux": "a  &b", "windows": "a  _b"} {
		if got := inertInShell(changes[0].AuthorName, goos); got != want {
			t.Errorf("on %s the name is %q, want %q", goos, got, want)
		}
	}
}
