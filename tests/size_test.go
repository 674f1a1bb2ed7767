package tests

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestMainsAndFilesAreShort: a main parses flags and runs, work belongs below;
// any other file written by hand is about one subject, and read in one go.
func TestMainsAndFilesAreShort(t *testing.T) {
	err := filepath.WalkDir("..", func(p string, d fs.DirEntry, err error) error {
		if p == "../third_party" {
			return filepath.SkipDir
		}
		if err != nil || d.IsDir() || !strings.HasSuffix(p, ".go") || strings.HasSuffix(p, ".pb.go") {
			return err
		}
		b, err := os.ReadFile(p)
		most := 400
		if strings.HasPrefix(p, "../cmd/") && d.Name() == "main.go" {
			most = 60
		}
		if n := bytes.Count(b, []byte("\n")); n > most {
			t.Errorf("%s has %d lines: at most %d, move a subject to another file or floor", p, n, most)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
