package chain

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"

	"github.com/dsvault/dsv/internal/base/crypt"
)

// The layout of a segment, in bytes.
const (
	// SegmentSize is the size of each file.
	SegmentSize = 1 << 20
	// MaxRecord is the size of the largest record.
	MaxRecord = 4 << 10

	magic      = "DSVAUD1\n"
	saltSize   = 32
	headerAt   = len(magic) + saltSize
	summaryAt  = 256
	keyAt      = 384
	keySize    = 32
	framesAt   = 512
	lengthSize = 2
	sealSize   = 12 + 16                  // nonce and tag
	entrySize  = lengthSize + len(Tags{}) // of the index
)

// Tags are what the index keeps of a record, so that a search need not decrypt it.
type Tags [8]byte

// Hash covers a record and all records before it.
type Hash [sha256.Size]byte

func (h Hash) after(frame []byte) Hash {
	b := make([]byte, 0, 512)
	return sha256.Sum256(append(append(b, h[:]...), frame...))
}

// header is what is known of a segment when it begins. Times are microseconds since 1970.
type header struct {
	Chain    [16]byte
	Began    int64  // when the chain began
	Number   uint64 // of the segment in the chain
	First    uint64 // the sequence number of its first record; a chain begins with 1
	Since    int64  // the time of the newest record of the segment before, or Began
	Previous Hash
}

// summary describes the records of a segment.
type summary struct {
	Count          uint64
	End            int64 // the offset after the last frame
	Oldest, Newest int64
	Hash           Hash
}

// Segment describes one file. A copy of the struct stays valid, and describes the records that the file had then.
type Segment struct {
	header
	summary

	name   string
	key    []byte // of this segment alone
	aead   cipher.AEAD
	oldKey bool   // it is sealed under another key than the first of Config.Keys
	file   File   // nil once the segment is finished
	index  []byte // nil once the segment is finished
}

// Next returns the sequence number after the segment's last record.
func (s *Segment) Next() uint64 { return s.First + s.Count }

// Follows reports whether s continues the chain where before ends.
func (s *Segment) Follows(before *Segment) bool {
	return s.First == before.Next() && s.Previous == before.Hash
}

// Cipher returns AES-GCM with random nonces, under the key that a label derives from a secret.
func Cipher(secret []byte, label string) cipher.AEAD {
	key := crypt.Derive(secret, "dsv audit "+label)
	defer clear(key)
	return newCipher(key)
}

func newCipher(key []byte) cipher.AEAD {
	return crypt.Must(cipher.NewGCMWithRandomNonce(crypt.Must(aes.NewCipher(key))))
}

func segmentKey(key, salt []byte) []byte { return crypt.Derive(key, "dsv audit segment "+string(salt)) }

// beginSegment makes f an empty segment.
func beginSegment(f File, name string, key []byte, h header) (*Segment, error) {
	front := make([]byte, framesAt)
	salt := front[copy(front, magic):headerAt]
	_, _ = rand.Read(salt)
	s := &Segment{header: h, name: name, key: segmentKey(key, salt), file: f}
	s.aead = newCipher(s.key)
	s.reset()
	copy(front[headerAt:], s.sealStruct("header", h))
	_, err := f.WriteAt(front, 0)
	return s, err
}

// reset forgets all records.
func (s *Segment) reset() {
	s.summary = summary{End: framesAt, Oldest: s.Since, Newest: s.Since, Hash: s.Previous}
	s.index = nil
}

// parseFront reads the bytes before the frames. It returns nil if none of the keys opens them.
func (c *Chain) parseFront(front []byte, name string) (s *Segment, finished bool) {
	if !bytes.HasPrefix(front, []byte(magic)) {
		return nil, false
	}
	for i, key := range c.cfg.Keys {
		if s := openHeader(front, c.keyOf(front, key)); s != nil {
			s.name = name
			s.oldKey = i > 0
			return s, s.openStruct("summary", front[summaryAt:], &s.summary)
		}
	}
	return nil, false
}

// keyOf returns the key of the segment that begins with front. under is a key of this node, from which the segment's
// key was derived or, in a copy, with which it was encrypted.
func (c *Chain) keyOf(front, under []byte) []byte {
	if c.copyName == "" {
		return segmentKey(under, front[len(magic):headerAt])
	}
	key, _ := Cipher(under, c.copyName).Open(nil, nil, front[keyAt:keyAt+keySize+sealSize], nil)
	return key
}

// openHeader returns nil unless key is that of the segment.
func openHeader(front, key []byte) *Segment {
	if len(key) != keySize {
		return nil
	}
	s := &Segment{key: key, aead: newCipher(key)}
	if !s.openStruct("header", front[headerAt:], &s.header) {
		return nil
	}
	return s
}

func (s *Segment) sealStruct(label string, v any) []byte {
	return s.aead.Seal(nil, nil, crypt.Must(binary.Append(nil, binary.BigEndian, v)), []byte(label))
}

func (s *Segment) openStruct(label string, b []byte, into any) bool {
	plain, err := s.aead.Open(nil, nil, b[:binary.Size(into)+sealSize], []byte(label))
	if err == nil {
		_, err = binary.Decode(plain, binary.BigEndian, into)
	}
	return err == nil
}

// appendFrames appends to b the frames of the segment's next records, as many as leave room for its index.
func (s *Segment) appendFrames(b []byte, records []Record) (frames []byte, count int) {
	room := SegmentSize - int(s.End) - len(s.index) - sealSize
	sequence := make([]byte, 8)
	for i, r := range records {
		room -= lengthSize + len(r.Bytes) + sealSize + entrySize
		if room < 0 {
			return b, i
		}
		binary.BigEndian.PutUint64(sequence, s.Next()+uint64(i))
		b = binary.BigEndian.AppendUint16(b, uint16(len(r.Bytes)+sealSize))
		b = s.aead.Seal(b, nil, r.Bytes, sequence)
	}
	return b, len(records)
}

// openFrame appends the record in a frame to b.
func (s *Segment) openFrame(b, frame []byte, sequence uint64) (record []byte, ok bool) {
	if len(frame) == 0 || len(cutFrame(frame)) != len(frame) {
		return nil, false
	}
	record, err := s.aead.Open(b, nil, frame[lengthSize:], binary.BigEndian.AppendUint64(nil, sequence))
	return record, err == nil
}

// cutFrame returns the frame with which b begins, or nil if there can be none.
func cutFrame(b []byte) []byte {
	if len(b) < lengthSize {
		return nil
	}
	size := int(binary.BigEndian.Uint16(b))
	if size < sealSize || size > MaxRecord+sealSize || lengthSize+size > len(b) {
		return nil
	}
	return b[:lengthSize+size]
}

// add counts a frame that is in the file.
func (s *Segment) add(frame []byte, time int64, tags Tags) {
	if s.Count == 0 {
		s.Oldest, s.Newest = time, time
	}
	s.Count++
	s.End += int64(len(frame))
	s.Oldest = min(s.Oldest, time)
	s.Newest = max(s.Newest, time)
	s.Hash = s.Hash.after(frame)
	s.index = binary.BigEndian.AppendUint16(s.index, uint16(len(frame)))
	s.index = append(s.index, tags[:]...)
}

// replay computes the summary and the index from the frames in f. A frame that cannot be decrypted ends the segment, as
// after a power cut. But if the next frame can be decrypted, the bad one is damaged instead, and stays for Check to
// find.
func (s *Segment) replay(f File, describe Describe) error {
	content := make([]byte, SegmentSize)
	if err := readAt(f, content, 0); err != nil {
		return err
	}
	s.reset()
	for {
		rest := content[s.End:]
		frame := cutFrame(rest)
		if record, ok := s.openFrame(nil, frame, s.Next()); ok {
			time, tags := describe(record)
			s.add(frame, time, tags)
			continue
		}
		if _, ok := s.openFrame(nil, cutFrame(rest[len(frame):]), s.Next()+1); !ok {
			return nil
		}
		s.add(frame, s.Newest, Tags{})
	}
}

// finish writes the index and then the summary, so that a summary proves that all else is on the disk.
func (s *Segment) finish() error {
	if err := writeDurably(s.file, s.aead.Seal(nil, nil, s.index, []byte("index")), s.End); err != nil {
		return err
	}
	return writeDurably(s.file, s.sealStruct("summary", s.summary), summaryAt)
}

// readIndex returns the index, from f if the segment is finished.
func (s *Segment) readIndex(f File) ([]byte, error) {
	if s.file != nil {
		return s.index, nil
	}
	sealed := make([]byte, int(s.Count)*entrySize+sealSize)
	if err := readAt(f, sealed, s.End); err != nil {
		return nil, err
	}
	return s.aead.Open(sealed[:0], nil, sealed, []byte("index"))
}

func writeDurably(f File, b []byte, offset int64) error {
	if _, err := f.WriteAt(b, offset); err != nil {
		return err
	}
	return f.Sync()
}

// readAt fills b. What lies beyond the end of a truncated file reads as zeros.
func readAt(f File, b []byte, offset int64) error {
	n, err := f.ReadAt(b, offset)
	if errors.Is(err, io.EOF) {
		clear(b[n:])
		return nil
	}
	return err
}
