package fallback

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

// A file is the header, and then its content as JSON under AES-256-GCM with a random nonce.
const (
	magic   = "DSV fallback "
	header  = magic + "1\n"
	maxFile = 128 << 20 // twice a node's largest answer, since fields are kept beside their objects
)

// content is the plaintext of a file.
type content struct {
	Saved   time.Time      `json:"saved"` // when the cluster was asked
	Binding binding        `json:"binding"`
	Answer  resolve.Answer `json:"answer"`
}

func (c content) age() time.Duration { return max(time.Since(c.Saved), 0).Round(time.Second) }

var (
	errUntrustedOwner = errors.New("it belongs to another user, in a directory where anybody can create files")
	errOtherFile      = errors.New("it exists, and is not a fallback file: name another file, or delete it")
)

func (f *File) aead() cipher.AEAD {
	return crypt.Must(cipher.NewGCMWithRandomNonce(crypt.Must(aes.NewCipher(f.key))))
}

// locate returns the file's path with all links resolved.
// It refuses anything but a fallback file, since that must not be replaced or deleted.
func (f *File) locate() (string, error) {
	path, ofProcess, untrusted := outfile.Resolve(f.Path)
	switch info, err := os.Stat(path); {
	case untrusted:
		return "", errUntrustedOwner
	case errors.Is(err, fs.ErrNotExist):
		return path, fs.ErrNotExist
	case err != nil:
		return "", err
	case ofProcess || !info.Mode().IsRegular():
		return "", errOtherFile
	}
	file, err := os.Open(path)
	if err != nil {
		return path, err
	}
	defer file.Close()
	start, err := io.ReadAll(io.LimitReader(file, int64(len(magic))))
	if !strings.HasPrefix(magic, string(start)) {
		return "", errOtherFile
	}
	return path, err
}

// load returns the content, if it is for our subject. The caller wipes it, also after an error.
func (f *File) load() (c content, _ error) {
	if f.keyErr != nil {
		return c, f.keyErr
	}
	path, err := f.locate()
	if err != nil {
		return c, err
	}
	saved, err := textfile.ReadBytes(path, maxFile)
	if err != nil {
		return c, err
	}
	sealed, isKnown := bytes.CutPrefix(saved, []byte(header))
	if !isKnown {
		return c, errors.New("it is damaged, or from a later release")
	}
	plain, err := f.aead().Open(nil, nil, sealed, []byte(header))
	defer clear(plain)
	if err != nil || json.Unmarshal(plain, &c) != nil {
		return c, errors.New("it is damaged, or was written with a key other than " + f.KeyPath)
	}
	return c, c.Binding.check(f.Subject.binding())
}

// save replaces the file atomically.
func (f *File) save(c content) error {
	if f.keyErr != nil {
		return f.keyErr
	}
	path, err := f.locate()
	if errors.Is(err, fs.ErrNotExist) {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err != nil {
		return err
	}
	c.Binding = f.Subject.binding()
	plain, err := json.Marshal(c)
	if err != nil {
		return err
	}
	defer clear(plain)
	sealed := f.aead().Seal([]byte(header), nil, plain, []byte(header))
	if len(sealed) > maxFile {
		return &textfile.TooLargeError{Name: "the answer", Limit: maxFile}
	}
	return disk.WritePrivate(path, sealed)
}

// remove deletes the file, or empties it if its directory may not be changed.
func (f *File) remove(reason string) {
	path, err := f.locate()
	if err != nil {
		return
	}
	err = os.Remove(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && os.Truncate(path, 0) != nil {
		f.warn(fmt.Sprintf("%s, but the fallback cannot be deleted: %v", reason, err))
		return
	}
	_ = disk.SyncDir(filepath.Dir(path)) // A power cut should not bring it back, but nothing more can be done.
	f.warn(fmt.Sprintf("the fallback %s is deleted, because %s", f.Path, reason))
}
