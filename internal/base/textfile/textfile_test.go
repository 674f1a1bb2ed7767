package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDecode(t *testing.T) {
	for saved, want := range map[string]string{
		"":                                 "",
		"A=é\r\n":                          "A=é\r\n",
		"\ufeffA":                          "A",
		"\xff\xfe":                         "",
		"\xff\xfe\xe9\x00\x3d\xd8\x00\xde": "é😀",
		"\xfe\xff\x00\xe9\xd8\x3d\xde\x00": "é😀",
		"\x00GITCRYPT\x00":                 "\x00GITCRYPT\x00",
	} {
		if got := string(Decode([]byte(saved))); got != want {
			t.Errorf("%q is %q, want %q", saved, got, want)
		}
	}
}

func TestMalformedTextIsRefused(t *testing.T) {
	for _, saved := range []string{"A\x00=\x00", "\x00A\x00=", "\xff\xfeA", "\xff\xfe\x3d\xd8", "\xff\xfe\x3d\xd8A\x00", "\xff\xfe\x00\x00A\x00\x00\x00"} {
		if got, err := ToUTF8([]byte(saved)); err == nil {
			t.Errorf("%q is read as %q", saved, got)
		}
		name := filepath.Join(t.TempDir(), "saved")
		if err := os.WriteFile(name, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := Read(name); err == nil || !strings.HasSuffix(err.Error(), "save it as UTF-8") {
			t.Errorf("a file with %q gives %q, %v", saved, got, err)
		}
	}
}
