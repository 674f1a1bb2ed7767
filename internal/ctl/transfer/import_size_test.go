package transfer

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
)

func TestTooManyEntriesAreRefusedBeforeParsing(t *testing.T) {
	// Each text is malformed at its start or has a name twice, which a parser would say instead.
	for _, c := range []struct{ format, start, entry string }{
		{"json", "{", `"a":1,`},
		{"json", "[x", "0,"},
		{"yaml", "@", "a: 1\n"},
		{"yaml", "@", "-\n"},
		{"yaml", "@[", "a,"},
		{"toml", "", "a=1\n"},
		{"toml", "=[", "1,"},
		{"ini", "x\n", "a=1\n"},
		{"mysql", "", "a=1\n"},
		{"properties", "", "a=1\n"},
	} {
		_, said := importAs(c.format, "-", c.start+strings.Repeat(c.entry, secretfile.MaxEntries+1))
		if !strings.Contains(said, "more than 250,000 entries") {
			t.Errorf("%q as %s: %.200s", c.entry, c.format, said)
		}
	}
	commas := strings.Repeat(",", secretfile.MaxEntries+1)
	if got, said := importAs("json", "-", `{"a":"`+commas+`"}`); got != "a="+commas {
		t.Errorf("the commas of a string count as entries: %.200s", said)
	}
}

func TestTheFilesOfAFolderAreLimitedTogether(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "first"), make([]byte, dsv.MaxValue), 0o600); err != nil {
		t.Fatal(err)
	}
	for i := range secretfile.MaxSize / dsv.MaxValue {
		if err := os.Link(filepath.Join(dir, "first"), filepath.Join(dir, fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	in := Importer{Namespace: "a", Note: notesTo(&strings.Builder{})}
	if err := in.ReadFolder(dir); err == nil || !strings.Contains(err.Error(), "64 MiB") || len(in.all) > 0 {
		t.Errorf("%v, after %d files were read", err, len(in.all))
	}
}
