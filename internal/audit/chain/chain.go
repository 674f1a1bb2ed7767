package chain

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// Describe returns the time and the tags with which a record was appended.
type Describe func(record []byte) (time int64, tags Tags)

// Config configures a Chain. All fields are required.
type Config struct {
	Volume   Volume
	Keys     [][]byte // The first seals new segments. The others open older ones.
	Describe Describe
	Keep     time.Duration
	MaxBytes int64
	HasRoom  func() bool // reports whether the disk can spare another segment
}

// Head identifies a record. Its hash also covers all records before it.
type Head struct {
	Chain    [16]byte
	Run      [8]byte // differs each time the chain is opened
	Sequence uint64
	Hash     Hash
	Time     int64 // of the newest record
}

// Chain is an open chain. One goroutine at a time may call Append and Rotate, and one other Sync, Reserve and Expire.
// Any number may read. After an error of Append or Sync, close the chain and open it again.
type Chain struct {
	cfg    Config
	run    [8]byte
	opened Head
	frames []byte // Append's buffer

	copyName string // empty for the node's own chain: see OpenCopy

	mu       sync.Mutex // It is never held during I/O.
	segments []*Segment // the oldest first; never empty
	spare    []string   // files without records
	foreign  []string   // files that are no part of this chain, or that no key opens
	lastFile int        // the highest number in a file's name
	newNames bool       // files were made since the last SyncNames
	durable  Head
}

// Record is a record with what Describe returns for it.
type Record struct {
	Bytes []byte
	Time  int64
	Tags  Tags
}

// Append hands records to the operating system, in one write for each segment. It returns the sequence number of the
// first, and the others follow that.
func (c *Chain) Append(records ...Record) (uint64, error) {
	if slices.ContainsFunc(records, func(r Record) bool { return len(r.Bytes) > MaxRecord }) {
		return 0, errors.New("the record is too large")
	}
	first := c.active().Next()
	for {
		count, err := c.fillActive(records)
		if err != nil {
			return 0, err
		}
		records = records[count:]
		if len(records) == 0 {
			return first, nil
		}
		if err := c.Rotate(); err != nil {
			return 0, err
		}
	}
}

// fillActive writes as many of the records as fit into the active segment.
func (c *Chain) fillActive(records []Record) (count int, err error) {
	s := c.active()
	c.frames, count = s.appendFrames(c.frames[:0], records)
	if count == 0 {
		return 0, nil
	}
	if _, err := s.file.WriteAt(c.frames, s.End); err != nil {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	rest := c.frames
	for _, r := range records[:count] {
		frame := cutFrame(rest)
		s.add(frame, r.Time, r.Tags)
		rest = rest[len(frame):]
	}
	return count, nil
}

func (c *Chain) active() *Segment {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.segments[len(c.segments)-1]
}

// Rotate begins a new segment. It does not wait for the disk: the next Sync finishes the old one.
func (c *Chain) Rotate() error {
	last := c.active()
	return c.begin(header{
		Chain:    last.Chain,
		Began:    last.Began,
		Number:   last.Number + 1,
		First:    last.Next(),
		Since:    last.Newest,
		Previous: last.Hash,
	})
}

func (c *Chain) begin(h header) error {
	name, err := c.takeFile()
	if err != nil {
		return err
	}
	f, err := c.cfg.Volume.Open(name)
	if err != nil {
		return err
	}
	s, err := beginSegment(f, name, c.cfg.Keys[0], h)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.segments = append(c.segments, s)
	return nil
}

// Sync makes all records durable that were appended before. It fails if their files were deleted or replaced.
func (c *Chain) Sync() error {
	open, head := c.unfinished()
	for _, s := range open {
		if err := s.file.CheckName(); err != nil {
			return err
		}
	}
	if len(open) == 1 && head == c.Durable() {
		return nil
	}
	for _, s := range open {
		if err := s.file.Sync(); err != nil {
			return err
		}
	}
	if err := c.syncNames(); err != nil {
		return err
	}
	c.mu.Lock()
	c.durable = head
	c.mu.Unlock()

	for _, s := range open[:len(open)-1] {
		if err := s.finish(); err != nil {
			return err
		}
		_ = s.file.Close() // All of it is on the disk.
		c.mu.Lock()
		s.file, s.index = nil, nil
		c.mu.Unlock()
	}
	return nil
}

// unfinished returns the segments whose files are open, of which the last is the active one, and the newest record.
func (c *Chain) unfinished() (open []*Segment, head Head) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.segments {
		if s.file != nil {
			open = append(open, s)
			head = Head{Chain: s.Chain, Run: c.run, Sequence: s.Next() - 1, Hash: s.Hash, Time: s.Newest}
		}
	}
	return open, head
}

func (c *Chain) syncNames() error {
	c.mu.Lock()
	needed := c.newNames
	c.newNames = false
	c.mu.Unlock()
	if !needed {
		return nil
	}
	return c.cfg.Volume.SyncNames()
}

// Durable returns the newest record that is on the disk. It is zero before the first Sync.
func (c *Chain) Durable() Head {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.durable
}

// EndsAt reports whether no record has been appended after head.
func (c *Chain) EndsAt(head Head) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.segments[len(c.segments)-1].Next() == head.Sequence+1
}

// Opened returns the head that Open found, with the id of the run that began then. Its Time is when the chain was opened.
func (c *Chain) Opened() Head { return c.opened }

// Segments returns copies of all segments, the oldest first. There is at least one.
func (c *Chain) Segments() []Segment {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := make([]Segment, len(c.segments))
	for i, s := range c.segments {
		list[i] = *s
		list[i].index = slices.Clip(s.index)
	}
	return list
}

// Span returns copies of the oldest and of the active segment, and the size of all files.
func (c *Chain) Span() (oldest, active Segment, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return *c.segments[0], *c.segments[len(c.segments)-1], int64(c.files()) * SegmentSize
}

// Close closes the files without syncing them. The chain can still be read.
func (c *Chain) Close() {
	open, _ := c.unfinished()
	for _, s := range open {
		_ = s.file.Close() // Only Sync promises durability.
	}
}
