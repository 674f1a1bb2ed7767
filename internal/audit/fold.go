package audit

import (
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/audit/auditpb"
)

// Minute is the span within which repetitions are folded, in microseconds.
const Minute = int64(time.Minute / time.Microsecond)

// MinuteOf returns the beginning of the minute that a time lies in.
func MinuteOf(micros int64) int64 { return micros - micros%Minute }

// maxFolds bounds the memory for folds. When it is reached, all folds are flushed before their minute is over.
const maxFolds = 50_000

// foldKey is what the entries of one fold have in common.
type foldKey struct {
	Entry
	minute int64
	summed bool
}

// fold counts the repetitions of a record within one minute. The first occurrence is written at once, and the count
// follows as a second record.
type fold struct {
	time     int64 // of the record
	sequence uint64
	version  uint64
	repeats  uint64
	last     int64
}

// folds has the open folds of the current minute. It is safe for concurrent use.
type folds struct {
	mu   sync.Mutex
	open map[foldKey]*fold
}

// repeat adds n occurrences to the open fold of key, and returns the sequence number of its record. ok is false if
// there is no such fold.
func (fs *folds) repeat(key *foldKey, n uint64, now int64) (sequence uint64, ok bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.open[*key]
	if f == nil {
		return 0, false
	}
	f.repeats += n
	f.last = max(f.last, now)
	return f.sequence, true
}

// add opens the fold of a record that was written, and reports whether there are too many now.
func (fs *folds) add(key *foldKey, r *auditpb.Record, sequence uint64) (full bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.open == nil {
		fs.open = map[foldKey]*fold{}
	}
	if fs.open[*key] == nil { // One write may have the same record twice, and the first may already have repetitions.
		fs.open[*key] = &fold{time: r.Time, sequence: sequence, version: r.Version, last: r.Time}
	}
	return len(fs.open) >= maxFolds
}

// noMinute makes flush close all folds.
const noMinute = -1

// flush closes the folds of all minutes but one, and returns the records with their counts.
func (fs *folds) flush(except int64) (counts []*auditpb.Record) {
	fs.mu.Lock()
	ended := fs.open
	fs.open = map[foldKey]*fold{} // A map never shrinks.
	for key, f := range ended {
		if key.minute == except {
			fs.open[key] = f
			delete(ended, key)
		}
	}
	fs.mu.Unlock()
	return countsOf(ended)
}

// pending returns the records of the counts so far.
func (fs *folds) pending() []*auditpb.Record {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return countsOf(fs.open)
}

func countsOf(all map[foldKey]*fold) (counts []*auditpb.Record) {
	for key, f := range all {
		if f.repeats == 0 {
			continue
		}
		key.Version = f.version
		r := key.record(f.time)
		r.Count = f.repeats
		r.Repeats = f.sequence
		r.Span = f.last - f.time
		r.Summed = key.summed
		counts = append(counts, r)
	}
	return counts
}

// costOf returns the most bytes that a record and its count take on the disk.
func costOf(r *auditpb.Record) float64 {
	const framing = 50
	return float64(2 * (proto.Size(r) + framing))
}
