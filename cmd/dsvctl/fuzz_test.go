package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

// FuzzFiles reads any text as a file to import, and as the settings of dsvctl. What an
// import finds no fault in has names that can be stored.
func FuzzFiles(f *testing.F) {
	for _, s := range []string{
		`{"A":"x","sub":{"B":1.50,"C":null,"D":[1]}}`,
		"A: &a x # c\nB: *a\nsub:\n  C: !!binary aGk=\n  <<: {D: |\n    y}\n",
		"[a.b]\nc = {d = 1.10}\n", "[a b]\nc = d ; e\n", "A='it\\'s'\n", "apiVersion: v1\nkind: Secret\ndata: {a: eA==}\n",
		"addr: [https://a:8400]\nnamespace: a\ntimeout: 5s\n", "addr: &a [*a]", "addr: a,b",
	} {
		f.Add([]byte(s))
	}
	path := filepath.Join(f.TempDir(), "file")
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		_, _ = readSettings(path)
		in := &importer{app: &app{stderr: io.Discard}, ns: "a", all: secrets{}}
		if in.readFile(t.Context(), path) != nil || len(in.faults) > 0 {
			return
		}
		for name := range in.all {
			if _, err := under("a", name); err != nil {
				t.Fatalf("%q: %v", name, err)
			}
		}
	})
}
