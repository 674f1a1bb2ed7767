package identity

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/base/textfile"
)

// KeySize is the length of a shared key in bytes.
const KeySize = 32

// maxFileSize bounds every file read here.
const maxFileSize = 1 << 20

// NewKey generates a new shared key.
func NewKey() dsv.Secret {
	b := make([]byte, KeySize)
	_, _ = rand.Read(b)
	return dsv.SecretOf(b)
}

// WriteKeyFile atomically writes a shared key into a new file of mode 0600. It refuses to overwrite a file, and a key
// whose length is not KeySize. The caller must be the only one who writes there.
func WriteKeyFile(path string, key dsv.Secret) error {
	if key.Len() != KeySize {
		return fmt.Errorf("identity: key file %s: the key has %d bytes, want %d", path, key.Len(), KeySize)
	}
	line := base64.StdEncoding.AppendEncode(nil, key.Reveal())
	line = append(line, '\n')
	defer clear(line)
	return WriteAtomicIf(path, line, 0o600, func() error {
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			return cmp.Or(err, fs.ErrExist)
		}
		return nil
	})
}

// ReadKeyFile reads what WriteKeyFile wrote. The error says which file and
// why: missing, open to group or others, not one line of base64 of 32 bytes.
func ReadKeyFile(path string) (dsv.Secret, error) {
	line, err := readFile("key file", path, true)
	if err != nil {
		return dsv.Secret{}, err
	}
	defer clear(line)
	text := bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r"))
	key := make([]byte, base64.StdEncoding.DecodedLen(len(text)))
	n, err := base64.StdEncoding.Strict().Decode(key, text)
	if err != nil || bytes.ContainsAny(text, "\r\n") || n != KeySize { // the decoder skips line breaks, and its error reveals a byte of the key
		clear(key)
		return dsv.Secret{}, fmt.Errorf("identity: key file %s is not one line of base64 that stands for %d bytes", path, KeySize)
	}
	return dsv.SecretOf(key[:n]), nil
}

// ReadPasswordFile reads a password: one line in a file of mode 0600.
func ReadPasswordFile(path string) (dsv.Secret, error) {
	text, err := readFile("password file", path, true)
	if err != nil {
		return dsv.Secret{}, err
	}
	line := bytes.TrimRight(text, "\r\n")
	if len(line) == 0 || bytes.ContainsAny(line, "\r\n") {
		clear(text)
		return dsv.Secret{}, fmt.Errorf("identity: password file %s does not hold one line", path)
	}
	return dsv.SecretOf(line), nil
}

// WriteFiles writes the three files of an identity (each PEM), the key with mode 0600, and
// replaces existing files. A concurrent reader, or a reader after a crash, finds either the old or the
// new identity, complete.
func WriteFiles(f Files, ca, cert, key []byte) error {
	if err := WriteAtomic(f.CA, ca, 0o644); err != nil {
		return err
	}
	return writePair(f.Cert, cert, f.Key, key)
}

// writePair replaces a certificate and its key. Until the new certificate is there, the key
// file has both keys.
func writePair(certPath string, cert []byte, keyPath string, key []byte) error {
	old, _ := textfile.Read(keyPath)
	defer clear(old)
	both := slices.Concat(key, old)
	defer clear(both)
	if err := WriteAtomic(keyPath, both, 0o600); err != nil {
		return err
	}
	if err := WriteAtomic(certPath, cert, 0o644); err != nil {
		return err
	}
	return WriteAtomic(keyPath, key, 0o600)
}

// WriteAtomic writes or replaces a file. The file is complete at any moment, and on disk when WriteAtomic returns. The
// umask is ignored.
func WriteAtomic(path string, data []byte, mode fs.FileMode) error {
	return WriteAtomicIf(path, data, mode, nil)
}

// WriteAtomicIf is WriteAtomic, but gives up if guard returns an error. guard may be nil. It is called after the
// temporary file is written beside the old one, so no file is replaced that guard has not seen: if a disk is mounted
// there later, the rename fails.
func WriteAtomicIf(path string, data []byte, mode fs.FileMode, guard func() error) error {
	removeTempFiles(path)
	f, err := disk.NewPending(path, mode)
	if err != nil {
		return cannotWrite(path, err)
	}
	defer func() { _ = f.Cleanup() }()
	if _, err = f.Write(data); err == nil && guard != nil {
		err = guard()
	}
	if err == nil {
		err = errors.Join(f.CloseAtomicallyReplace(), disk.SyncDir(filepath.Dir(path)))
	}
	return cannotWrite(path, err)
}

// removeTempFiles removes the hidden temporary files that killed writers of path have left. They may hold keys, and
// nobody would look for them.
func removeTempFiles(path string) {
	entries, _ := os.ReadDir(filepath.Dir(path))
	for _, e := range entries {
		if n, ok := strings.CutPrefix(e.Name(), "."+filepath.Base(path)); ok && len(n) >= 15 && strings.Trim(n, "0123456789") == "" { // disk.NewPending nearly always appends at least 15 digits; a date is shorter
			_ = os.Remove(filepath.Join(filepath.Dir(path), e.Name()))
		}
	}
}

// WriteNew makes a file that did not exist, and syncs it. A crash can leave it empty.
func WriteNew(path string, data []byte, mode fs.FileMode) error {
	f, err := disk.CreateNew(path, mode)
	if err != nil {
		return cannotWrite(path, err)
	}
	if hook.FailPoint(hook.FileWrite) {
		err = hook.ErrDropped
	} else {
		_, err = f.Write(data)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = disk.SyncDir(filepath.Dir(path))
	}
	if err != nil {
		_ = os.Remove(path)
	}
	return cannotWrite(path, err)
}

// cannotWrite wraps err with the path of the target file, since err may name the temporary one.
func cannotWrite(path string, err error) error {
	if err == nil {
		return nil
	}
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		err = p.Err
	}
	return fmt.Errorf("%s cannot be written: %w", path, err)
}

func readFile(what, path string, private bool) ([]byte, error) {
	st, err := os.Stat(path)
	switch {
	case path == "":
		return nil, fmt.Errorf("identity: no %s is set", what)
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("identity: %s %s does not exist: %w", what, path, fs.ErrNotExist)
	case err != nil:
		return nil, fmt.Errorf("identity: %s cannot be read: %w", what, err)
	case !st.Mode().IsRegular() || st.Size() > maxFileSize:
		return nil, fmt.Errorf("identity: %s %s is not a file of at most %d bytes", what, path, maxFileSize)
	case !private || isForOurGroup(st) || disk.Perm(path, st)&0o077 == 0:
	case runtime.GOOS == "windows":
		return nil, fmt.Errorf("identity: %s %s is open to other users: run %s", what, path, disk.MakePrivateCommand(path))
	default:
		return nil, fmt.Errorf("identity: %s %s has mode %04o, open to group or others: chmod 600 it, or 440 if its group is that of this process", what, path, st.Mode().Perm())
	}
	b, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("identity: %s cannot be read: %w", what, err)
	}
	return b, nil
}

// isForOurGroup reports whether a file is as Kubernetes mounts a Secret under fsGroup.
func isForOurGroup(file fs.FileInfo) bool {
	_, group := disk.Owner(file)
	return file.Mode().Perm() == 0o440 && group == os.Getegid()
}

// reader returns the content of a file, as readFile does. The caller may wipe it.
type reader func(what, path string, private bool) ([]byte, error)

func readCerts(read reader, what, path string) (certs []*x509.Certificate, err error) {
	text, err := read(what, path, false)
	if err != nil {
		return nil, err
	}
	block, rest := pem.Decode(textfile.PEM(text))
	for ; block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("identity: %s %s: %w", what, path, err)
		}
		certs = append(certs, c)
	}
	if len(certs) == 0 {
		return nil, fmt.Errorf("identity: %s %s holds no PEM certificate", what, path)
	}
	if bytes.Contains(rest, []byte("-----BEGIN")) {
		return nil, fmt.Errorf("identity: %s %s is cut off after %d certificates", what, path, len(certs))
	}
	return certs, nil
}

// readKeys reads all private keys of a file: there are two for a moment, see WriteFiles.
func readKeys(read reader, path string) (keys []crypto.Signer, err error) {
	text, err := read("private key", path, true)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		defer clear(block.Bytes)
		var key any
		switch block.Type {
		case "PRIVATE KEY":
			key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
		case "EC PRIVATE KEY":
			key, err = x509.ParseECPrivateKey(block.Bytes)
		case "RSA PRIVATE KEY":
			key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
		}
		signer, ok := key.(crypto.Signer)
		if err != nil || !ok {
			return nil, fmt.Errorf("identity: private key %s holds no usable key (PKCS #8 is expected)", path)
		}
		keys = append(keys, signer)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("identity: private key %s is not PEM", path)
	}
	return keys, nil
}

// keyOf is the key of c among keys, or nil.
func keyOf(c *x509.Certificate, keys []crypto.Signer) crypto.Signer {
	for _, k := range keys {
		if pub, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool }); ok && pub.Equal(k.Public()) {
			return k
		}
	}
	return nil
}
