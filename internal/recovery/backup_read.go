package recovery

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// Reader reads a backup once, and finds any damage or forgery when it reaches the end. It needs no key.
type Reader struct {
	Header
	Base *Reader // must be set by the caller for an incremental backup

	from      *bufio.Reader
	memberKey []byte    // the public key of the backup's node
	rawHeader []byte    // as it was read
	trailer   []byte    // nil until it is read
	digest    hash.Hash // of all frames so far, as the node sent them
	frames    uint32    // how many were read after the header
	archive   io.Writer // gets what Decrypt finds of the audit log
}

// NewReader reads the header of a backup, and verifies its CONFIGs.
func NewReader(from io.Reader) (*Reader, error) {
	r := &Reader{from: bufio.NewReaderSize(from, batchBytes), digest: sha256.New(), archive: io.Discard}
	var err error
	r.rawHeader, err = readFrame(r.from, maxHeader)
	if err != nil {
		return nil, fmt.Errorf("the beginning of the backup cannot be read: %w", err)
	}
	var refusal Report
	if decodeJSON(r.rawHeader, &refusal) == nil && refusal.Error != "" {
		detail := fmt.Sprintf("no backup: %.1000q", refusal.Error)
		if refusal.Denied {
			return nil, dsv.E(dsv.KindDenied, dsv.CodeDenied, detail)
		}
		return nil, errors.New(detail)
	}
	var stored storedHeader
	if decodeJSON(r.rawHeader, &stored) != nil || stored.Format != backupFormat {
		return nil, errors.New("this is not a backup of a node in the format " + backupFormat)
	}
	r.Header = stored.merged()
	conf, err := r.Config()
	if err != nil {
		return nil, fmt.Errorf("the backup is damaged or false: %w", err)
	}
	r.memberKey = conf.KeyOf(r.Node)
	return r, writeFrame(r.digest, r.rawHeader)
}

// next returns the next chunk or the seal. It returns io.EOF itself only at the end of an intact backup; an error that
// wraps io.EOF means damage.
func (r *Reader) next() ([]byte, error) {
	frame, err := readFrame(r.from, maxFrame)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the backup ends early, or is damaged: %w", err)
	case len(frame) == trailerSize && bytes.HasPrefix(frame, r.digest.Sum(nil)):
		r.trailer = frame
		if err := r.verifyTrailer(); err != nil {
			return nil, err
		}
		return nil, io.EOF
	case len(frame) == numberSize:
		frame, err = r.fromBase(frame)
		if err != nil {
			return nil, err
		}
	}
	r.frames++
	return frame, writeFrame(r.digest, frame)
}

// verifyTrailer verifies the member's signature, and that nothing but segments of the audit log follows it.
func (r *Reader) verifyTrailer() error {
	sum, signature := r.trailer[:sha256.Size], r.trailer[sha256.Size:]
	if !proof.Verify(r.memberKey, signature, proof.Backup, r.ClusterID, sum) {
		return fmt.Errorf("the backup is not signed by %q: it is damaged, or somebody else has made it", r.Node)
	}
	_, hasAttached := r.peekAttached()
	if _, err := r.from.Peek(1); err == nil && !hasAttached {
		return errors.New("the backup is damaged: there are bytes behind its end")
	}
	return nil
}

// fromBase returns the chunk of the base that has the number in frame. The base is read forwards only. If it is past
// that chunk, fromBase returns frame itself, and the trailer will not match.
func (r *Reader) fromBase(frame []byte) ([]byte, error) {
	if r.Base == nil {
		return nil, errors.New("the backup is incremental: give it its name back, lay it beside its whole one, " +
			"and use dsvctl backup get")
	}
	number := binary.BigEndian.Uint32(frame)
	for r.Base.frames < number {
		var err error
		frame, err = r.Base.next()
		if err != nil {
			return nil, fmt.Errorf("the backup or its whole one is damaged: %w", err)
		}
	}
	return frame, nil
}

// each calls f with every remaining frame before the trailer.
func (r *Reader) each(f func([]byte) error) error {
	for {
		frame, err := r.next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := f(frame); err != nil {
			return err
		}
	}
}

// Index has the number of each chunk of a base, by its SHA-256. The first is 1.
type Index map[[sha256.Size]byte]uint32

// Index reads a full backup to its end, so that it can be the base of an incremental one.
func (r *Reader) Index() (Index, error) {
	index := Index{}
	err := r.each(func(frame []byte) error {
		// The signature is not verified yet, and tiny frames would take many times their size in memory.
		if len(frame) >= minChunkBytes {
			index[sha256.Sum256(frame)] = r.frames
		}
		return nil
	})
	return index, err
}

// Copy verifies the backup and writes it to w, without the chunks that base has. If base is nil, w gets a full backup.
// After an error, what w has got lacks the trailer.
func (r *Reader) Copy(w io.Writer, base Index) error {
	out := bufio.NewWriterSize(w, batchBytes) // Flush returns the first error of a write.
	_ = writeFrame(out, r.rawHeader)
	var last uint32
	err := r.each(func(frame []byte) error {
		if base == nil {
			return writeFrame(out, frame)
		}
		number := base[sha256.Sum256(frame)]
		if number <= last { // The base lacks the chunk, or has it at a point that a reader will have passed.
			return writeFrame(out, frame)
		}
		last = number
		return writeFrame(out, binary.BigEndian.AppendUint32(nil, number))
	})
	if err != nil {
		return err
	}
	if r.Base != nil {
		if err := r.Base.Copy(io.Discard, nil); err != nil {
			return fmt.Errorf("its whole one: %w", err)
		}
	}
	_ = writeFrame(out, r.trailer)
	return out.Flush()
}
