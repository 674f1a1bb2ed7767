package chain

// A copy has the frames of another node's chain byte for byte, so it has the same hashes. It gets the key of each
// segment, and never the key from which those are derived.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"slices"
)

// The reasons for which Extend refuses a part.
var (
	ErrMalformed     = errors.New("the part is malformed")
	ErrNotContiguous = errors.New("the part does not begin where the copy ends")
	ErrDiverged      = errors.New("the part does not continue the records of the copy")
)

// Part is a range of consecutive records within one segment.
type Part struct {
	Front  []byte // the file up to its summary
	Key    []byte // of the segment; the receiver must not change it
	First  uint64 // the sequence number of the first frame
	Frames []byte
	Hash   Hash // after the last frame
}

// Extent says which records a chain has.
type Extent struct {
	Began   int64
	Since   int64  // no later record is missing
	Dropped bool   // records before Since are missing
	Oldest  uint64 // the sequence number of the first record that is there
	Files   int
}

// Extent returns which records the chain has. It is the zero Extent for a copy without records.
func (c *Chain) Extent() Extent {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.segments) == 0 {
		return Extent{}
	}
	first := c.segments[0]
	e := Extent{Began: first.Began, Since: first.Since, Dropped: first.First > 1, Oldest: first.First, Files: c.files()}
	for i, s := range c.segments[1:] {
		if !s.Follows(c.segments[i]) {
			e.Since = s.Since
			e.Dropped = true
		}
	}
	return e
}

// PartAfter returns the next durable records after a sequence number. The part has no frames if there are none.
// It leaves out segments that are damaged or have expired.
func (c *Chain) PartAfter(sequence uint64) (Part, error) {
	for {
		s, durable, ok := c.segmentAfter(sequence)
		if !ok {
			return Part{}, nil
		}
		part, err := c.readPart(s, max(s.First, sequence+1), durable)
		isGone := errors.Is(err, ErrChanged) || errors.Is(err, ErrDropped) || errors.Is(err, fs.ErrNotExist)
		if !isGone {
			return part, err
		}
		sequence = s.Next() - 1
	}
}

func (c *Chain) segmentAfter(sequence uint64) (_ Segment, durable Head, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.segments {
		last := min(s.Next()-1, c.durable.Sequence)
		obsolete := c.expired(s) && last < c.durable.Sequence
		if last > sequence && last >= s.First && !obsolete {
			return *s, c.durable, true
		}
	}
	return Segment{}, Head{}, false
}

func (c *Chain) readPart(s Segment, first uint64, durable Head) (Part, error) {
	if s.file == nil {
		if err := c.Check(s, func(uint64, Hash) {}); err != nil {
			return Part{}, err
		}
	}
	part := Part{Front: make([]byte, summaryAt), Key: s.key, First: first, Hash: s.Hash}
	next := s.Next()
	if durable.Sequence < next {
		next = durable.Sequence + 1
		part.Hash = durable.Hash
	}
	err := c.withFile(&s, func(f File) error {
		index, err := s.readIndex(f)
		if err != nil {
			return err
		}
		start := offsetOf(index, first-s.First)
		part.Frames = make([]byte, offsetOf(index, next-s.First)-start)
		return errors.Join(readAt(f, part.Front, 0), readAt(f, part.Frames, start))
	})
	return part, err
}

// offsetOf returns the file offset after the given number of frames.
func offsetOf(index []byte, frames uint64) int64 {
	offset := int64(framesAt)
	for entry := range slices.Chunk(index[:int(frames)*entrySize], entrySize) {
		offset += int64(binary.BigEndian.Uint16(entry))
	}
	return offset
}

// OpenCopy opens the copy whose file names begin with name. While its Extent is zero, only Extend, Close and Delete may
// be called. One goroutine at a time may call Extend, Trim and Delete, and none Append, Rotate or Reserve.
func OpenCopy(cfg Config, name string) (*Chain, error) {
	cfg.Volume = prefixed{cfg.Volume, name}
	c := &Chain{cfg: cfg, copyName: name}
	err := c.loadAll()
	if err == nil && len(c.segments) > 0 {
		c.sortSegments()
		err = c.dropTornTail()
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	if len(c.segments) > 0 {
		last := c.active()
		c.durable = Head{Chain: last.Chain, Sequence: last.Next() - 1, Hash: last.Hash, Time: last.Newest}
	}
	return c, nil
}

// Extend appends a part to the copy of the chain with the given id, and waits for the disk. It never changes a record
// that the copy has. After an error other than ErrMalformed, ErrNotContiguous and ErrDiverged, close the copy and open
// it again.
func (c *Chain) Extend(id []byte, p Part) error {
	if len(p.Front) != summaryAt || !bytes.HasPrefix(p.Front, []byte(magic)) {
		return ErrMalformed
	}
	s := openHeader(p.Front, bytes.Clone(p.Key))
	if s == nil || !bytes.Equal(s.Chain[:], id) || s.First == 0 || s.Number == 0 {
		return ErrMalformed
	}
	s.reset()
	s, err := c.segmentFor(s, p.First)
	if err != nil {
		return err
	}
	extended, err := c.withFrames(*s, p)
	if err != nil {
		return err
	}
	isNew := s.file == nil
	if isNew {
		if err := c.beginCopied(s, p.Front); err != nil {
			return err
		}
	}
	_, err = s.file.WriteAt(p.Frames, s.End)
	c.mu.Lock()
	if err == nil {
		s.summary = extended.summary
		s.index = extended.index
	}
	if isNew {
		c.segments = append(c.segments, s)
	}
	c.mu.Unlock()
	if err != nil {
		return err
	}
	return c.Sync()
}

// segmentFor returns the segment to which the frames from first on are added: the last one, or else the given one.
func (c *Chain) segmentFor(given *Segment, first uint64) (*Segment, error) {
	if c.Extent().Files == 0 {
		if first != given.First {
			return nil, ErrNotContiguous
		}
		return given, nil
	}
	last := c.active()
	contiguous := first == last.Next()
	switch {
	case contiguous && bytes.Equal(given.key, last.key) && last.file != nil:
		return last, nil
	case first < last.Next(), !contiguous && first != given.First:
		return nil, ErrNotContiguous
	case given.Number <= last.Number, contiguous && !given.Follows(last):
		return nil, ErrDiverged
	}
	return given, nil
}

// withFrames returns a copy of s with the frames of a part added. A frame that cannot be decrypted keeps its sequence
// number, as in replay.
func (c *Chain) withFrames(s Segment, p Part) (Segment, error) {
	s.index = slices.Clip(s.index)
	buffer := make([]byte, 0, MaxRecord)
	for rest := p.Frames; len(rest) > 0; {
		frame := cutFrame(rest)
		if frame == nil {
			return s, ErrMalformed
		}
		time, tags := s.Newest, Tags{}
		if record, ok := s.openFrame(buffer, frame, s.Next()); ok {
			time, tags = c.cfg.Describe(record)
		}
		s.add(frame, time, tags)
		rest = rest[len(frame):]
	}
	switch {
	case len(p.Frames) == 0, int(s.End)+len(s.index)+sealSize > SegmentSize:
		return s, ErrMalformed
	case s.Hash != p.Hash:
		return s, ErrDiverged
	}
	return s, nil
}

// ErrNoRoom says that a copy cannot have another file.
var ErrNoRoom = errors.New("there is no room for the copy")

// beginCopied gives a copied segment its file. A copy drops records only where the original does: at MaxBytes.
func (c *Chain) beginCopied(s *Segment, front []byte) (err error) {
	if files, spare := c.counts(); spare == 0 && files < c.maxFiles() && !c.cfg.HasRoom() {
		return ErrNoRoom
	}
	s.name, err = c.takeFile()
	if err != nil {
		return err
	}
	f, err := c.cfg.Volume.Open(s.name)
	if err != nil {
		return err
	}
	stored := make([]byte, framesAt)
	copy(stored, front)
	copy(stored[keyAt:], Cipher(c.cfg.Keys[0], c.copyName).Seal(nil, nil, s.key, nil))
	if _, err := f.WriteAt(stored, 0); err != nil {
		return errors.Join(err, f.Close())
	}
	s.file = f
	return nil
}

// Trim is Expire for a copy, which keeps no spare files.
func (c *Chain) Trim() error {
	err := c.Expire()
	for name, ok := c.pop(&c.spare); ok; name, ok = c.pop(&c.spare) {
		err = errors.Join(err, c.cfg.Volume.Remove(name))
	}
	return err
}

// Delete closes a copy, erases its keys, and removes all files that begin with its name.
func (c *Chain) Delete() error {
	c.Close()
	names, err := c.cfg.Volume.List()
	for _, name := range names {
		err = errors.Join(err, c.erase(name), c.cfg.Volume.Remove(name))
	}
	return err
}

// IsClosed reports whether the segment is finished, and so never changes again.
func (s *Segment) IsClosed() bool { return s.file == nil }

// Outline returns the part that has all records of a closed segment, but without its Front and Frames.
func (s *Segment) Outline() Part { return Part{Key: s.key, First: s.First, Hash: s.Hash} }

// PartOf returns the records of a segment up to a durable head, which must not lie before them.
func (c *Chain) PartOf(s Segment, durable Head) (Part, error) { return c.readPart(s, s.First, durable) }
