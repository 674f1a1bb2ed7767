package badger

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// Badger's release encrypts nothing if the lifetime of a data key is too long: see dataKeyLifetime.
// So this test must pass with and without the patch.
func TestANewStoreIsEncrypted(t *testing.T) {
	const key, value = "a key that must not be readable", "a value that must not be readable"
	dir := t.TempDir()
	s := openTest(t, dir, Options{memTable: 1 << 20})
	put(t, s, key, value)
	checkUnreadable(t, filepath.Join(dir, "00001.mem"), key, value)
	must(t, s.Close())
	checkUnreadable(t, filepath.Join(dir, "000001.sst"), key, value)

	s = openTest(t, dir, Options{memTable: 1 << 20})
	same(t, "the row", get(t, s, key), value)
	must(t, s.Close())
}

// checkUnreadable checks that a file has enough data to hold a row, but neither its key nor its value in plain text.
func checkUnreadable(t *testing.T, path, key, value string) {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	if len(bytes.TrimRight(data, "\x00")) < len(key)+len(value) {
		t.Errorf("%s does not hold the row", filepath.Base(path))
	}
	for _, text := range []string{key, value} {
		if bytes.Contains(data, []byte(text)) {
			t.Errorf("%s has %q in plain text", filepath.Base(path), text)
		}
	}
}
