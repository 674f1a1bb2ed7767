package contexts

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
)

const (
	certificateBlock = "CERTIFICATE"
	maxCertificates  = 16
)

// Certificates are the CAs that an [Export] trusts. Their text form is PEM. An empty list means the system's CAs.
type Certificates []*x509.Certificate

// ReadCertificates returns the certificates in a file, and ignores anything else, such as a key.
// For the path "" it returns none.
func ReadCertificates(path string) (Certificates, error) {
	if path == "" {
		return nil, nil
	}
	text, err := textfile.ReadBytes(path, textfile.MaxSize)
	if err != nil {
		return nil, err
	}
	all, err := certificatesIn(textfile.PEM(text))
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return all, nil
}

func certificatesIn(text []byte) (all Certificates, _ error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != certificateBlock {
			continue
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, errors.New("has a damaged certificate")
		}
		all = append(all, certificate)
	}
	if len(all) == 0 || len(all) > maxCertificates {
		return nil, fmt.Errorf("must have 1 to %d whole certificates in PEM form", maxCertificates)
	}
	return all, nil
}

// UnmarshalText refuses a text with any other block than a whole certificate.
func (c *Certificates) UnmarshalText(text []byte) error {
	all, err := certificatesIn(text)
	if err != nil {
		return err
	}
	if bytes.Count(text, []byte("-----BEGIN")) != len(all) {
		return errors.New("has a key, or another block that is not a complete certificate")
	}
	*c = all
	return nil
}

// MarshalText returns the PEM form.
func (c Certificates) MarshalText() ([]byte, error) { return c.encode(), nil }

func (c Certificates) encode() (text []byte) {
	for _, certificate := range c {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: certificate.Raw})...)
	}
	return text
}

// SaveCertificates writes certificates beside the file, and returns their path, or "" for none.
// The path is derived from the content, so no context can replace what another one trusts. Call it within [File.Update].
func (f File) SaveCertificates(c Certificates) (string, error) {
	if len(c) == 0 {
		return "", nil
	}
	text := c.encode()
	dir := disk.Abs(filepath.Join(filepath.Dir(f.path), "ca"))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	path := filepath.Join(dir, fmt.Sprintf("%x.pem", sha256.Sum256(text)))
	return path, disk.WritePrivate(path, text)
}
