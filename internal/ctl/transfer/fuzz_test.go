package transfer

import (
	"io"
	"testing"

	"github.com/dsvault/dsv/internal/base/textfile"
)

// FuzzFiles reads any text as a file to import. What an import finds no fault in has names that can be stored.
func FuzzFiles(f *testing.F) {
	for _, s := range []string{
		`{"A":"x","sub":{"B":1.50,"C":null,"D":[1]}}`,
		"A: &a x # c\nB: *a\nsub:\n  C: !!binary aGk=\n  <<: {D: |\n    y}\n",
		"[a.b]\nc = {d = 1.10}\n", "[a b]\nc = d ; e\n", "A='it\\'s'\n", "apiVersion: v1\nkind: Secret\ndata: {a: eA==}\n",
		"addr: &a [*a]",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, saved []byte) {
		text, err := textfile.ToUTF8(saved)
		in := &Importer{Namespace: "a", Note: notesTo(io.Discard)}
		if err != nil || in.ReadFile("file", text) != nil || len(in.faults) > 0 {
			return
		}
		for name := range in.all {
			if _, err := ResolveName("a", name); err != nil {
				t.Fatalf("%q: %v", name, err)
			}
		}
	})
}
