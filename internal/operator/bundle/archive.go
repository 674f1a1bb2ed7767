package bundle

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/yamlfile"
)

const (
	// MaxSize bounds an archive, in bytes.
	MaxSize = 8 << 20

	format       = 1
	manifestFile = "machine.yaml"
	// sumsFile reveals damage and truncation, which tar does not. It is no signature.
	sumsFile = "SHA256SUMS"
)

var errTooLarge = fmt.Errorf("it has more than %d MiB", MaxSize>>20)

// Encode returns the archive of b. Equal bundles have equal archives. The caller wipes it.
func (b *Bundle) Encode() ([]byte, error) {
	if err := b.Check(); err != nil {
		return nil, err
	}
	manifest := b.Manifest
	manifest.Format = format
	files := map[string][]byte{manifestFile: crypt.Must(yaml.Marshal(manifest))}
	for role, folder := range b.Folders {
		for name, content := range folder {
			files[string(role)+"/"+name] = content
		}
	}
	return pack(files)
}

func pack(files map[string][]byte) ([]byte, error) {
	files[sumsFile] = sums(files)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(files[name]))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(files[name]); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	if archive.Len() > MaxSize {
		return nil, errTooLarge
	}
	return archive.Bytes(), nil
}

// sums returns what sha256sum prints for the files.
func sums(files map[string][]byte) []byte {
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(files)) {
		text = fmt.Appendf(text, "%x  %s\n", sha256.Sum256(files[name]), name)
	}
	return text
}

// Decode reads and checks what Encode wrote. The caller wipes the bundle.
func Decode(r io.Reader) (*Bundle, error) {
	archive, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	defer clear(archive)
	if err != nil {
		return nil, err
	}
	if len(archive) > MaxSize {
		return nil, errTooLarge
	}
	files, err := unpack(archive)
	if err != nil {
		return nil, fmt.Errorf("it is not a bundle of dsvctl init, or is damaged: %w", err)
	}

	b := &Bundle{Folders: map[Role]Folder{}}
	d := yamlfile.Decoder{SkipNull: true, SkipUnknown: true} // A later format may have more keys.
	if err := d.Unmarshal(files[manifestFile], &b.Manifest); err != nil {
		return nil, fmt.Errorf("%s: %w", manifestFile, err)
	}
	if b.Format != format {
		return nil, fmt.Errorf("it has format %d, and this dsvctl reads format %d: install the DSV that made it", b.Format, format)
	}
	delete(files, manifestFile)
	for path, content := range files {
		folder, name, _ := strings.Cut(path, "/")
		role := Role(folder)
		if !slices.Contains(Roles, role) || !ValidName(name) {
			return nil, fmt.Errorf("%q does not belong in a bundle", path)
		}
		if b.Folders[role] == nil {
			b.Folders[role] = Folder{}
		}
		b.Folders[role][name] = content
	}
	return b, b.Check()
}

func unpack(archive []byte) (map[string][]byte, error) {
	files := map[string][]byte{}
	room := int64(MaxSize) // Sparse files are larger than their archive.
	r := tar.NewReader(bytes.NewReader(archive))
	for {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if header.Typeflag != tar.TypeReg {
			return nil, fmt.Errorf("%q is not a plain file", header.Name)
		}
		room -= header.Size
		if room < 0 {
			return nil, errTooLarge
		}
		files[header.Name] = make([]byte, header.Size)
		if _, err := io.ReadFull(r, files[header.Name]); err != nil {
			return nil, err
		}
	}
	stated, ok := files[sumsFile]
	if !ok {
		return nil, errors.New("it lacks " + sumsFile)
	}
	delete(files, sumsFile)
	if !bytes.Equal(stated, sums(files)) {
		return nil, errors.New("its files do not match " + sumsFile)
	}
	return files, nil
}
