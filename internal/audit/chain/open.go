package chain

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// Open continues the newest chain in a volume, or begins one. Damage is no error: Check finds it.
func Open(cfg Config) (*Chain, error) {
	c := &Chain{cfg: cfg}
	_, _ = rand.Read(c.run[:])
	if err := c.open(); err != nil {
		c.Close()
		return nil, err
	}
	_, c.opened = c.unfinished()
	c.opened.Time = time.Now().UnixMicro()
	return c, nil
}

func (c *Chain) loadAll() error {
	names, err := c.cfg.Volume.List()
	if err != nil {
		return err
	}
	for _, name := range names {
		var number int
		if _, err := fmt.Sscanf(name, "%d", &number); err != nil || name != fmt.Sprintf(fileFormat, number) {
			continue
		}
		c.lastFile = max(c.lastFile, number)
		if err := c.load(name); err != nil {
			return err
		}
	}
	return nil
}

func (c *Chain) open() error {
	if err := c.loadAll(); err != nil {
		return err
	}
	c.growTo(0)
	if len(c.segments) == 0 {
		now := time.Now().UnixMicro()
		h := header{Began: now, Since: now, Number: 1, First: 1}
		_, _ = rand.Read(h.Chain[:])
		return c.begin(h)
	}
	c.sortSegments()
	if err := c.dropTornTail(); err != nil {
		return err
	}
	if last := c.active(); last.file == nil || last.oldKey {
		return c.Rotate()
	}
	return nil
}

// load adds a file to the segments, the spare files or the foreign ones.
func (c *Chain) load(name string) error {
	f, err := c.cfg.Volume.Open(name)
	if err != nil {
		return err
	}
	front := make([]byte, framesAt)
	if err := readAt(f, front, 0); err != nil {
		return errors.Join(err, f.Close())
	}
	s, finished := c.parseFront(front, name)
	switch {
	case s != nil:
		c.segments = append(c.segments, s)
		if !finished {
			s.file = f
			return s.replay(f, c.cfg.Describe)
		}
	case !bytes.Equal(front, make([]byte, framesAt)):
		c.foreign = append(c.foreign, name)
	case isShort(f): // A crash came before its space was reserved.
		return errors.Join(f.Close(), c.cfg.Volume.Remove(name))
	default:
		c.spare = append(c.spare, name)
	}
	return f.Close()
}

func isShort(f File) bool {
	n, err := f.ReadAt(make([]byte, 1), SegmentSize-1)
	return n == 0 && errors.Is(err, io.EOF)
}

// sortSegments sorts the segments, and sets those aside that belong to an older chain or duplicate others.
func (c *Chain) sortSegments() {
	all := c.segments
	slices.SortStableFunc(all, func(a, b *Segment) int {
		return cmp.Or(cmp.Compare(a.Began, b.Began), cmp.Compare(a.Number, b.Number), cmp.Compare(b.Count, a.Count))
	})
	newest := all[len(all)-1].Chain
	c.segments = nil
	var number uint64
	for _, s := range all {
		if s.Chain == newest && s.Number > number {
			c.segments = append(c.segments, s)
			number = s.Number
			continue
		}
		c.foreign = append(c.foreign, s.name)
		if s.file != nil {
			_ = s.file.Close() // It was only read.
		}
	}
}

// dropTornTail erases the segments that follow a gap left by a power cut. Only the unfinished segments at the end can
// have such a gap, and no Sync has covered what follows it.
func (c *Chain) dropTornTail() error {
	end := len(c.segments)
	for i := end - 1; i > 0 && c.segments[i].file != nil && c.segments[i-1].file != nil; i-- {
		if !c.segments[i].Follows(c.segments[i-1]) {
			end = i
		}
	}
	var err error
	for _, s := range c.segments[end:] {
		err = errors.Join(err, s.file.Close(), c.erase(s.name))
	}
	c.segments = c.segments[:end]
	return err
}
