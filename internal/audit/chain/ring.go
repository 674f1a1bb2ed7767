package chain

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

const (
	// minFiles is the smallest ring: the active segment, the one before it, and a spare file.
	minFiles = 3
	// fileFormat names a file. The number says nothing of its place in the chain.
	fileFormat = "%06d.seg"
)

var errNoFile = errors.New("no file can be added or reused")

// files counts all files. It must be called with mu.
func (c *Chain) files() int { return len(c.segments) + len(c.spare) + len(c.foreign) }

func (c *Chain) maxFiles() int { return max(minFiles, int(c.cfg.MaxBytes/SegmentSize)) }

func (c *Chain) counts() (files, spare int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files(), len(c.spare)
}

// takeFile returns the file for a new segment.
func (c *Chain) takeFile() (string, error) {
	if name, ok := c.pop(&c.spare); ok {
		return name, nil
	}
	return c.findFile()
}

// findFile returns a file that is not among the spare ones. It drops unexpired records only if the ring cannot grow.
func (c *Chain) findFile() (string, error) {
	if name, ok := c.dropOldest(c.expired); ok {
		return name, nil
	}
	name, err := c.grow()
	if err == nil {
		return name, nil
	}
	if name, ok := c.evict(); ok {
		return name, nil
	}
	return "", err
}

// evict frees the file whose contents are worth least: a foreign one, or else the oldest segment.
func (c *Chain) evict() (name string, ok bool) {
	if name, ok := c.pop(&c.foreign); ok {
		return name, true
	}
	return c.dropOldest(func(*Segment) bool { return true })
}

func (c *Chain) pop(names *[]string) (name string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(*names) == 0 {
		return "", false
	}
	name = (*names)[0]
	*names = (*names)[1:]
	return name, true
}

func (c *Chain) addSpare(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.spare = append(c.spare, name)
}

func (c *Chain) expired(s *Segment) bool { return time.Since(time.UnixMicro(s.Newest)) > c.cfg.Keep }

// dropOldest takes the oldest segment out of the chain, if it is finished and droppable accepts it.
func (c *Chain) dropOldest(droppable func(*Segment) bool) (name string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.segments) < 2 || c.segments[0].file != nil || !droppable(c.segments[0]) {
		return "", false
	}
	name = c.segments[0].name
	c.segments = c.segments[1:]
	return name, true
}

// grow makes a new file, if the limit and the disk allow it.
func (c *Chain) grow() (string, error) {
	files, _ := c.counts()
	if files >= c.maxFiles() || files >= minFiles && !c.cfg.HasRoom() {
		return "", errNoFile
	}
	c.mu.Lock()
	c.lastFile++
	name := fmt.Sprintf(fileFormat, c.lastFile)
	c.mu.Unlock()
	if err := c.cfg.Volume.Reserve(name, SegmentSize); err != nil {
		return "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.newNames = true
	return name, nil
}

// Reserve adds spare files until they total the given bytes, as far as the ring can grow. For the first one it drops
// the oldest records if it must: a power cut could leave a file half old and half new if Append had to do that.
func (c *Chain) Reserve(bytes int64) error {
	if _, spare := c.counts(); spare == 0 {
		name, err := c.findFile()
		if err != nil {
			return err
		}
		if err := c.erase(name); err != nil {
			return err
		}
	}
	c.growTo(int(bytes / SegmentSize))
	return nil
}

// growTo adds files until wanted of them are spare and the ring has its minimum size, or until it cannot grow.
func (c *Chain) growTo(wanted int) {
	for files, spare := c.counts(); spare < wanted || files < minFiles; files, spare = c.counts() {
		name, err := c.grow()
		if err != nil {
			return
		}
		c.addSpare(name)
	}
}

// Expire deletes the files that exceed MaxBytes, and erases the oldest segment if all its records are older than Keep.
// It erases only one, so that a clock that is wrong for a while does not empty the chain.
func (c *Chain) Expire() error {
	for files, _ := c.counts(); files > c.maxFiles(); files-- {
		name, ok := c.pop(&c.spare)
		if !ok {
			name, ok = c.evict()
		}
		if !ok {
			break
		}
		if err := c.cfg.Volume.Remove(name); err != nil {
			return err
		}
	}
	if name, ok := c.dropOldest(c.expired); ok {
		return c.erase(name)
	}
	return nil
}

// erase overwrites the salt of a file, without which its records cannot be decrypted, and makes it a spare one.
func (c *Chain) erase(name string) error {
	f, err := c.cfg.Volume.Open(name)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(make([]byte, framesAt), 0)
	if err == nil {
		c.addSpare(name) // This comes before the sync, so that Append finds a file while the disk is slow.
		err = f.Sync()
	}
	return cmp.Or(err, f.Close())
}

// CanRotate reports whether a new segment would cost no records that are younger than Keep.
func (c *Chain) CanRotate() bool {
	files, spare := c.counts()
	return spare > 1 || files < c.maxFiles() && c.cfg.HasRoom()
}
