package fallback

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/outfile"
)

// The sizes of a key file, in bytes.
const (
	minKey = 32
	maxKey = 4 << 10
)

var errBadKey = errors.New("is not a fallback key")

// loadKey derives the cipher's key from a file, which it creates if it is missing.
func loadKey(name string) ([]byte, error) {
	path, _, untrusted := outfile.Resolve(name)
	if untrusted {
		return nil, fmt.Errorf("%s %w: %w", name, errBadKey, errUntrustedOwner)
	}
	saved, err := textfile.ReadBytes(name, maxKey)
	if errors.Is(err, fs.ErrNotExist) {
		if err := createKey(path); err != nil {
			return nil, outfile.WriteError(name, err)
		}
		saved, err = textfile.ReadBytes(name, maxKey)
	}
	defer clear(saved)
	if _, isLarge := errors.AsType[*textfile.TooLargeError](err); err != nil && !isLarge {
		return nil, err
	}
	if len(saved) < minKey {
		return nil, fmt.Errorf("%s %w, which has %d to %d random bytes: name a file that does not exist, and dsvctl creates one",
			name, errBadKey, minKey, maxKey)
	}
	secret := saved
	if text := bytes.TrimSpace(textfile.Decode(saved)); len(text) >= minKey { // An editor may have saved it again.
		secret = text
	}
	defer clear(secret)
	return crypt.Derive(secret, header), nil
}

// createKey creates a key file atomically. If several programs start at once, the first one's key stays.
func createKey(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	temp := path + "." + rand.Text()
	if err := disk.WritePrivate(temp, []byte(rand.Text()+rand.Text()+"\n")); err != nil {
		return err
	}
	defer os.Remove(temp)
	if err := os.Link(temp, path); err == nil || errors.Is(err, fs.ErrExist) {
		return nil
	}
	return os.Rename(temp, path) // The file system has no hard links.
}
