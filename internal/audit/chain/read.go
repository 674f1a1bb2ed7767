package chain

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrChanged is the cause of an error about a file that is not as it was written.
var ErrChanged = errors.New("changed or damaged")

// singleReads is how many frames Read fetches one by one before it reads the whole segment.
const singleReads = 64

// Read calls each with the records of s that wanted selects, in their order, until it returns false. A record is
// valid only during the call. If some records are damaged, Read passes on the others and then returns an error.
func (c *Chain) Read(s Segment, wanted func(uint64, Tags) bool, each func(sequence uint64, record []byte) bool) error {
	return c.withFile(&s, func(f File) error {
		var damage error
		index, err := s.readIndex(f)
		if err != nil {
			damage = s.changed("the index")
			if err := s.replay(f, c.cfg.Describe); err != nil {
				return err
			}
			index = s.index
		}
		frames := frameReader{file: f, end: s.End}
		buffer := make([]byte, 0, MaxRecord)
		end := int64(framesAt)
		for sequence := s.First; len(index) > 0; sequence++ {
			start := end
			end += int64(binary.BigEndian.Uint16(index))
			tags := Tags(index[lengthSize:entrySize])
			index = index[entrySize:]
			if !wanted(sequence, tags) {
				continue
			}
			frame, err := frames.read(start, end)
			if err != nil {
				return err
			}
			record, ok := s.openFrame(buffer, frame, sequence)
			if !ok {
				damage = s.changed(fmt.Sprint("record ", sequence))
			} else if !each(sequence, record) {
				break
			}
		}
		return damage
	})
}

// Check reads all of s from its file, and calls each with the hash after every record up to the first damage.
func (c *Chain) Check(s Segment, each func(sequence uint64, hash Hash)) error {
	return c.withFile(&s, func(f File) error {
		content := make([]byte, s.End)
		if err := readAt(f, content, 0); err != nil {
			return err
		}
		stored, finished := c.parseFront(content, s.name)
		if stored == nil || stored.header != s.header || s.file == nil && !finished {
			return s.changed("the header")
		}
		hash := s.Previous
		rest := content[framesAt:]
		buffer := make([]byte, 0, MaxRecord)
		for sequence := s.First; sequence < s.Next(); sequence++ {
			frame := cutFrame(rest)
			if _, ok := s.openFrame(buffer, frame, sequence); !ok {
				return s.changed(fmt.Sprint("record ", sequence))
			}
			rest = rest[len(frame):]
			hash = hash.after(frame)
			each(sequence, hash)
		}
		if hash != s.Hash {
			return s.changed("a record")
		}
		if _, err := s.readIndex(f); err != nil {
			return s.changed("the index")
		}
		return nil
	})
}

// ErrDropped says that the ring has reused a segment since it was listed.
var ErrDropped = errors.New("the segment was reused")

func (c *Chain) withFile(s *Segment, read func(File) error) error {
	f, err := c.cfg.Volume.Open(s.name)
	if err == nil {
		err = read(f)
		_ = f.Close() // It was only read.
	}
	if err == nil {
		return nil
	}
	if oldest, _, _ := c.Span(); oldest.Number > s.Number {
		return ErrDropped
	}
	return err
}

func (s *Segment) changed(what string) error {
	return fmt.Errorf("%s in %s is %w", what, s.name, ErrChanged)
}

// frameReader reads few frames one by one, and many at once.
type frameReader struct {
	file    File
	end     int64
	reads   int
	content []byte
}

func (r *frameReader) read(start, end int64) ([]byte, error) {
	r.reads++
	if r.reads <= singleReads {
		frame := make([]byte, end-start)
		return frame, readAt(r.file, frame, start)
	}
	if r.content == nil {
		r.content = make([]byte, r.end)
		if err := readAt(r.file, r.content, 0); err != nil {
			return nil, err
		}
	}
	return r.content[start:end], nil
}
