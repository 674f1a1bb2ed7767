package audit

// A long fold has its count in the chain only when its window ends. Until then the count is in a journal, which is a
// file with one slot for each fold. The first repetition in each minute overwrites that slot before a shard is given.
// So a kill loses no more of a long fold than of a minute's fold, and the repetitions take no further space.

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	journalPrefix = "journal."
	// slotSize divides a sector, so that a power cut tears no slot.
	slotSize = 64
)

// slot is what a journal has of a fold. It is sealed, and the padding makes it slotSize bytes then.
type slot struct {
	Sequence uint64
	Time     int64
	Repeats  uint64
	Last     int64
	_        [4]byte
}

// journal is the open file of one window.
type journal struct {
	name  string
	file  chain.File
	aead  cipher.AEAD
	dirty atomic.Bool
	// countsEnd is the sequence number of the window's last count in the chain. It is guarded by journals.mu.
	countsEnd uint64
}

func (j *journal) write(index int, f fold) error {
	plain := crypt.Must(binary.Append(nil, binary.BigEndian, slot{Sequence: f.sequence, Time: f.time, Repeats: f.repeats, Last: f.last}))
	_, err := j.file.WriteAt(j.aead.Seal(nil, nil, plain, nil), int64(index)*slotSize)
	j.dirty.Store(true)
	return err
}

// journals has the open journals. It is safe for concurrent use.
type journals struct {
	mu   sync.Mutex
	list []*journal // is replaced, and never changed
}

func (js *journals) all() []*journal {
	js.mu.Lock()
	defer js.mu.Unlock()
	return js.list
}

// retire lets a journal be removed once the chain is durable up to a sequence number.
func (js *journals) retire(j *journal, countsEnd uint64) {
	js.mu.Lock()
	defer js.mu.Unlock()
	j.countsEnd = countsEnd
}

// take removes the journals that are retired up to a sequence number from the list, and closes their files.
func (js *journals) take(durable uint64) (taken []*journal) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.list = slices.DeleteFunc(slices.Clone(js.list), func(j *journal) bool {
		if j.countsEnd <= durable {
			taken = append(taken, j)
			_ = j.file.Close() // Only a sync promises durability.
		}
		return j.countsEnd <= durable
	})
	return taken
}

func (js *journals) close() { js.take(math.MaxUint64) }

// createJournal must be called with the writer's lock.
func (l *Log) createJournal(w window) (*journal, error) {
	j := &journal{name: fmt.Sprintf("%s%d-%d", journalPrefix, w.from, w.until), countsEnd: math.MaxUint64}
	j.aead = chain.Cipher(l.keys.all()[0], j.name)
	err := l.cfg.Volume.Reserve(j.name, maxLongFolds*slotSize)
	if err != nil {
		return nil, err
	}
	if err = l.cfg.Volume.SyncNames(); err == nil {
		j.file, err = l.cfg.Volume.Open(j.name)
	}
	if err != nil {
		return nil, errors.Join(err, l.cfg.Volume.Remove(j.name))
	}
	l.journals.mu.Lock()
	defer l.journals.mu.Unlock()
	l.journals.list = append(slices.Clip(l.journals.list), j)
	return j, nil
}

// repetition is the first one of a long fold in its minute.
type repetition struct {
	foldRef
	count uint64
}

// writeRepetitions counts repetitions once their journals have them, and returns the highest sequence number of their
// records. It must be called with the writer's lock.
func (l *Log) writeRepetitions(repetitions []repetition, now int64) (highest uint64, err error) {
	if len(repetitions) == 0 {
		return 0, nil
	}
	for _, r := range repetitions {
		if err == nil {
			err = r.set.journal.write(r.index, l.folds.get(r.foldRef).plus(r.count, now))
		}
	}
	for _, s := range l.folds.sets() {
		if err == nil && l.cfg.Sync && s.isLong() {
			err = s.journal.file.Sync()
		}
	}
	if err != nil {
		l.writer.fail(err)
		return 0, err
	}
	for _, r := range repetitions {
		highest = max(highest, l.folds.count(r.foldRef, r.count, now))
	}
	signal(l.writer.dirty)
	return highest, nil
}

// syncJournals makes the journals durable, and removes those whose counts are durable in the chain. It is called after
// each sync of the chain, by the same goroutine.
func (l *Log) syncJournals() {
	if len(l.journals.all()) == 0 {
		return
	}
	for _, j := range l.journals.take(l.writer.chain.Load().Durable().Sequence) {
		_ = l.cfg.Volume.Remove(j.name) // The next start removes it, and finds its counts in the chain.
	}
	for _, j := range l.journals.all() {
		if !j.dirty.Swap(false) {
			continue
		}
		if err := j.file.Sync(); err != nil {
			l.writer.fail(err)
		}
	}
}

// replayJournals appends the counts that an earlier run has left in journals, and removes those. It must be called with
// the writer's lock, before any other record is appended.
func (l *Log) replayJournals(c *chain.Chain) error {
	l.journals.close()
	if l.inMemory.Load() {
		return nil
	}
	names, err := l.cfg.Volume.List()
	if err != nil {
		return err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, journalPrefix) {
			continue
		}
		left, err := l.readJournal(name)
		if err != nil {
			return err
		}
		if _, err := l.writer.append(countsOf(c, left)...); err != nil {
			return err
		}
		if err := c.Sync(); err != nil {
			return err
		}
		if err := l.cfg.Volume.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

// readJournal returns the folds in a journal by their sequence numbers.
func (l *Log) readJournal(name string) (map[uint64]fold, error) {
	content, err := l.cfg.Volume.Load(name)
	found := map[uint64]fold{}
	for _, key := range l.keys.all() {
		aead := chain.Cipher(key, name)
		for sealed := range slices.Chunk(content, slotSize) {
			var s slot
			plain, _ := aead.Open(nil, nil, sealed, nil) // A fold without repetitions has an empty slot.
			if _, err := binary.Decode(plain, binary.BigEndian, &s); err == nil {
				found[s.Sequence] = fold{sequence: s.Sequence, time: s.Time, repeats: s.Repeats, last: s.Last}
			}
		}
	}
	return found, err
}

// countsOf returns the counts of those folds whose first record is in the chain, and whose count is not.
func countsOf(c *chain.Chain, left map[uint64]fold) (counts []*auditpb.Record) {
	lowest := uint64(math.MaxUint64)
	for sequence := range left {
		lowest = min(lowest, sequence)
	}
	counted := map[uint64]bool{}
	for _, s := range c.Segments() {
		if s.Next() <= lowest {
			continue
		}
		isLong := func(_ uint64, stored chain.Tags) bool { return longFold.matches(parseTags(stored)) }
		_ = c.Read(s, isLong, func(sequence uint64, record []byte) bool { // Queries report what is damaged.
			r := new(auditpb.Record)
			_ = wire.Unmarshal(record, r, 0) // This node has sealed it.
			counted[r.Repeats] = true
			if f, ok := left[sequence]; ok && f.time == r.Time && r.Repeats == 0 {
				counts = append(counts, f.intoCount(r))
			}
			return true
		})
	}
	return slices.DeleteFunc(counts, func(r *auditpb.Record) bool { return counted[r.Repeats] })
}
