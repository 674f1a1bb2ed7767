package cmdutil

import (
	"os"
	"path/filepath"
	"testing"
)

// FuzzSettings reads any text as the settings of dsvctl, which must not panic.
func FuzzSettings(f *testing.F) {
	for _, s := range []string{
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
	})
}
