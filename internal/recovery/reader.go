package recovery

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/dsvault/dsv/internal/proof"
)

// In an incremental backup, a part that a whole one has too is replaced by its number there. That
// whole one is its base. No other part is as short as such a number.
const numberSize = 4

// Reader reads a backup once, and finds any damage or forgery. It needs no key.
type Reader struct {
	Header
	Base *Reader // of an incremental backup

	head   []byte
	end    []byte // once it is read
	member []byte // the public key of its node
	from   *bufio.Reader
	digest hash.Hash // of all that was read, as the node has sent it
	parts  uint32    // how many were read behind the header
}

// NewReader reads the header of a backup.
func NewReader(from io.Reader) (r *Reader, err error) {
	r = &Reader{from: bufio.NewReaderSize(from, batchBytes), digest: sha256.New()}
	if r.head, err = readFrame(r.from, maxHeader); err != nil {
		return nil, fmt.Errorf("the beginning of the backup cannot be read: %w", err)
	}
	var refused Report
	if decode(r.head, &refused) == nil && refused.Error != "" {
		return nil, fmt.Errorf("no backup: %.1000q", refused.Error)
	}
	if decode(r.head, &r.Header) != nil || r.Format != backupFormat {
		return nil, errors.New("this is not a backup of a node in the format " + backupFormat)
	}
	conf, err := r.Config()
	if err != nil {
		return nil, fmt.Errorf("the backup is damaged or false: %w", err)
	}
	r.member = conf.KeyOf(r.Node)
	return r, writeFrame(r.digest, r.head)
}

// next returns the next part, or io.EOF at the end of a backup without damage.
func (r *Reader) next() ([]byte, error) {
	b, err := readFrame(r.from, maxFrame)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the backup ends early, or is damaged: %w", err)
	case len(b) == sha256.Size+ed25519.SignatureSize && bytes.HasPrefix(b, r.digest.Sum(nil)):
		if r.end = b; !proof.Verify(r.member, b[sha256.Size:], proof.Backup, r.ClusterID, b[:sha256.Size]) {
			return nil, fmt.Errorf("the backup is not signed by %q: it is damaged, or somebody else has made it", r.Node)
		}
		if _, err := r.from.Peek(1); err == nil {
			return nil, errors.New("the backup is damaged: there are bytes behind its end")
		}
		return nil, io.EOF
	case len(b) == numberSize && r.Base == nil:
		return nil, errors.New("the backup is incremental: give it its name back, lay it beside its whole one, and use dsvctl backup get")
	case len(b) == numberSize:
		for n := binary.BigEndian.Uint32(b); r.Base.parts < n; {
			if b, err = r.Base.next(); err != nil {
				return nil, fmt.Errorf("the backup or its whole one is damaged: %w", err)
			}
		}
	}
	r.parts++
	return b, writeFrame(r.digest, b)
}

// each calls f with every part between the header and the end.
func (r *Reader) each(f func([]byte) error) error {
	for {
		b, err := r.next()
		if err == io.EOF { // one that is wrapped is damage
			return nil
		}
		if err == nil {
			err = f(b)
		}
		if err != nil {
			return err
		}
	}
}

// Index has the number of each part of a base, by its SHA-256. The first is 1.
type Index map[[sha256.Size]byte]uint32

// Index reads a whole backup that is to be a base.
func (r *Reader) Index() (Index, error) {
	x := Index{}
	return x, r.each(func(b []byte) error {
		if len(b) >= pieceBytes { // no signature is checked yet: tiny parts would take many times their size
			x[sha256.Sum256(b)] = r.parts
		}
		return nil
	})
}

// Copy writes the backup to w, without the parts that base has. If base is nil, w gets a whole backup.
func (r *Reader) Copy(w io.Writer, base Index) error {
	out := bufio.NewWriterSize(w, batchBytes) // Flush returns the first error of a write
	_ = writeFrame(out, r.head)
	var last uint32
	if err := r.each(func(b []byte) error {
		if base == nil {
			return writeFrame(out, b)
		}
		if n := base[sha256.Sum256(b)]; n > last { // a base is read forwards only
			b, last = binary.BigEndian.AppendUint32(nil, n), n
		}
		return writeFrame(out, b)
	}); err != nil {
		return err
	}
	if r.Base != nil {
		if err := r.Base.Copy(io.Discard, nil); err != nil {
			return fmt.Errorf("its whole one: %w", err)
		}
	}
	_ = writeFrame(out, r.end)
	return out.Flush()
}
