package deb

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/need"
)

// build makes a package with the real dpkg-deb.
func build(t *testing.T, compression, name, version, moreFields string) string {
	t.Helper()
	need.Program(t, "dpkg-deb")
	root := t.TempDir()
	control := fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: amd64\n%sMaintainer: M <m@example.com>\nDescription: a\n b\n .\n c\n",
		name, version, moreFields)
	if err := os.Mkdir(filepath.Join(root, "DEBIAN"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(root, "DEBIAN/control"), []byte(control), 0o644); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "p.deb")
	if out, err := exec.Command("dpkg-deb", "--nocheck", "-Z"+compression, "--build", root, path).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return path
}

func TestReadTakesEachCompression(t *testing.T) {
	for _, compression := range []string{"xz", "gzip", "zstd", "none"} {
		path := build(t, compression, DSV, "1:0.9.0~dev+1.a", "DSV-Level: 9\n")
		sum := fmt.Sprintf("%x", sha256.Sum256(crypt.Must(os.ReadFile(path))))
		want := Package{Path: path, Name: DSV, Version: "1:0.9.0~dev+1.a", Architecture: "amd64", Level: 9, SHA256: sum}
		if got, err := Read(path); err != nil || got != want {
			t.Errorf("%s: %+v, %v", compression, got, err)
		}
	}
}

func TestReadRefuses(t *testing.T) {
	good := build(t, "gzip", DSV, "1:0.6.0", "DSV-Level: 8\n")
	for want, paths := range map[string][]string{
		"no such file":         {good + "x"},
		"not a plain file":     {t.TempDir()},
		"not a Debian package": {"deb.go"},
		`the package "curl"`:   {build(t, "gzip", "curl", "1", "")},
		"names dsv twice":      {good, build(t, "gzip", DSV, "1:0.6.1", "DSV-Level: 8\n")},
		"or damaged":           {build(t, "gzip", Kafka, "1;reboot", "")},
		"no valid version":     {build(t, "gzip", Kafka, strings.Repeat("1", 101), "")},
		"before release 0.6":   {build(t, "gzip", DSV, "1:0.5.0", "")},
	} {
		if _, err := ReadAll(paths); !strings.Contains(fmt.Sprint(err), want) || strings.Contains(fmt.Sprint(err), "reboot") {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	whole := crypt.Must(os.ReadFile(good))
	for size := range whole {
		if _, err := readControl(io.NewSectionReader(bytes.NewReader(whole), 0, int64(size))); err == nil {
			t.Errorf("the first %d of %d bytes passed for a package", size, len(whole))
		}
	}

	const sizeOfFirstMember = 56 // The offset of that field.
	copy(whole[sizeOfFirstMember:], "-60")
	if _, err := readControl(io.NewSectionReader(bytes.NewReader(whole), 0, int64(len(whole)))); err == nil {
		t.Error("a negative size passed")
	}
}
