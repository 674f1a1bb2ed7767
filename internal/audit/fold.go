package audit

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

// Minute is the shortest span within which repetitions are folded, in microseconds.
const Minute = int64(time.Minute / time.Microsecond)

// MinuteOf returns the beginning of the minute that a time lies in.
func MinuteOf(micros int64) int64 { return micros - micros%Minute }

const (
	day  = 24 * 60 * Minute
	week = 7 * day

	// maxFolds bounds the memory for the folds of a minute. When it is reached, they are closed early.
	maxFolds = 50_000
	// maxLongFolds bounds the folds of a day, and those of a week. Further records are folded by the minute.
	maxLongFolds = 100_000
)

// window is the period within which a fold counts repetitions: a minute, a day, or a week from Monday, all in UTC.
// The fold of a day or a week is a long fold.
type window struct{ from, until int64 }

func windowAt(micros, length int64) window {
	from := time.UnixMicro(micros).Truncate(time.Duration(length) * time.Microsecond).UnixMicro()
	return window{from, from + length}
}

func (w window) has(micros int64) bool { return w.from <= micros && micros < w.until }
func (w window) isLong() bool          { return w.until-w.from > Minute }

// foldEnd returns until when repetitions may be counted with a record.
func foldEnd(r *auditpb.Record) int64 { return cmp.Or(r.Until, MinuteOf(r.Time)+Minute) }

// foldKey is what the entries of one fold have in common.
type foldKey struct {
	Entry
	summed bool
}

var foldSeed = maphash.MakeSeed()

// hash returns the number by which the key's fold is found.
func (k *foldKey) hash() uint64 { return maphash.Comparable(foldSeed, *k) }

// foldSubject is the part of a foldKey that differs between the secrets that one caller reads.
type foldSubject struct {
	path    dsv.Path
	set     dsv.ShareSet
	version uint64
}

// split returns the key without its subject, which many folds share, and the subject.
func (k foldKey) split() (foldKey, foldSubject) {
	subject := foldSubject{k.Path, k.Set, k.Version}
	k.Path = dsv.Path{}
	k.Set = dsv.ShareSet{}
	k.Version = 0
	return k, subject
}

// foldID stands for a foldKey in a third of its size.
type foldID struct {
	shared  *foldKey // from foldSet.shared
	subject foldSubject
}

func (id *foldID) standsFor(key *foldKey) bool {
	shared, subject := key.split()
	return id.subject == subject && *id.shared == shared
}

// fold counts the repetitions of a record within a window. The first occurrence is written at once, and the count
// follows as a second record.
type fold struct {
	time     int64 // of the record
	sequence uint64
	version  uint64
	repeats  uint64
	last     int64
}

func (f fold) plus(n uint64, now int64) fold {
	f.repeats += n
	f.last = max(f.last, now)
	return f
}

// intoCount turns a record like the first one into the count of its repetitions.
func (f fold) intoCount(r *auditpb.Record) *auditpb.Record {
	r.Sequence = 0
	r.RequestId = ""
	r.Count = f.repeats
	r.Repeats = f.sequence
	r.Span = f.last - f.time
	return r
}

// foldSet has the folds of one window by their keys. It keeps what keys share only once, because a busy node has tens
// of thousands of folds, and each garbage collection follows all their pointers.
type foldSet struct {
	window
	journal *journal             // nil unless the window is long
	shared  map[foldKey]*foldKey // keys without a subject
	index   map[uint64]int       // in ids and folds, by the hash of the key
	ids     []foldID             // is only appended to
	folds   []fold               // in the order of their records
}

// foldRef names a fold. It is valid while the lock of the writer is held.
type foldRef struct {
	set   *foldSet
	index int
}

// folds has the open folds. It is safe for concurrent use. Only the holder of the writer's lock adds or closes any.
type folds struct {
	mu   sync.Mutex
	open []*foldSet
}

// find returns the fold that counts a repetition now. It must be called with mu.
func (fs *folds) find(key *foldKey, hash uint64, now int64) (foldRef, bool) {
	for _, s := range fs.open {
		if i, ok := s.index[hash]; ok && s.has(now) && s.ids[i].standsFor(key) {
			return foldRef{s, i}, true
		}
	}
	return foldRef{}, false
}

// repeat adds n occurrences to the fold of key, and returns the sequence number of its record. ok is false unless the
// operating system already has an occurrence of this minute.
func (fs *folds) repeat(key *foldKey, hash, n uint64, now int64) (sequence uint64, ok bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	ref, ok := fs.find(key, hash, now)
	if !ok {
		return 0, false
	}
	f := &ref.set.folds[ref.index]
	if MinuteOf(now) > f.last {
		return 0, false
	}
	*f = f.plus(n, now)
	return f.sequence, true
}

// findLong returns the long fold of a key.
func (fs *folds) findLong(key *foldKey, hash uint64, now int64) (foldRef, bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	ref, ok := fs.find(key, hash, now)
	return ref, ok && ref.set.isLong()
}

func (fs *folds) get(ref foldRef) fold {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return ref.set.folds[ref.index]
}

// count adds n occurrences to a fold, and returns the sequence number of its record.
func (fs *folds) count(ref foldRef, n uint64, now int64) uint64 {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := &ref.set.folds[ref.index]
	*f = f.plus(n, now)
	return f.sequence
}

// sets returns the open sets.
func (fs *folds) sets() []*foldSet {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.open // It is replaced, and never changed.
}

// setOf returns the open set of a window, or nil.
func (fs *folds) setOf(w window) *foldSet {
	for _, s := range fs.sets() {
		if s.window == w {
			return s
		}
	}
	return nil
}

// begin opens the set of a window.
func (fs *folds) begin(w window, j *journal) *foldSet {
	s := &foldSet{window: w, journal: j, shared: map[foldKey]*foldKey{}, index: map[uint64]int{}}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.open = append(slices.Clip(fs.open), s)
	return s
}

// add opens the fold of a record that was written. If another key has the same hash, its fold stays, and each
// occurrence of this key gets a record.
func (fs *folds) add(s *foldSet, key *foldKey, hash uint64, r *auditpb.Record, sequence uint64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if _, exists := s.index[hash]; exists {
		return
	}
	shared, subject := key.split()
	id := foldID{s.shared[shared], subject}
	if id.shared == nil {
		id.shared = new(shared)
		s.shared[shared] = id.shared
	}
	s.index[hash] = len(s.folds)
	s.ids = append(s.ids, id)
	s.folds = append(s.folds, fold{time: r.Time, sequence: sequence, version: r.Version, last: r.Time})
}

func anyWindow(window) bool  { return true }
func isMinute(w window) bool { return !w.isLong() }

// close takes the sets of some windows out of the open ones.
func (fs *folds) close(which func(window) bool) (closed []*foldSet) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	var open []*foldSet
	for _, s := range fs.open {
		if which(s.window) {
			closed = append(closed, s)
		} else {
			open = append(open, s)
		}
	}
	fs.open = open
	return closed
}

// pending returns the records of the counts so far, for the open sets of some windows.
func (fs *folds) pending(which func(window) bool) (counts []*auditpb.Record) {
	for _, s := range fs.sets() {
		if which(s.window) {
			fs.mu.Lock()
			snapshot := foldSet{window: s.window, ids: s.ids, folds: slices.Clone(s.folds)}
			fs.mu.Unlock()
			counts = append(counts, snapshot.counts()...)
		}
	}
	return counts
}

// longPeriod returns the period of the open long folds, or nil.
func (fs *folds) longPeriod() (period *auditpb.Period) {
	for _, s := range fs.sets() {
		if s.isLong() {
			period = laterPeriod(period, &auditpb.Period{From: s.from, Until: s.until})
		}
	}
	return period
}

// laterPeriod returns the period that ends later, or the longer one. A day never ends after its week, so of the windows
// that are open together, the result covers all. Either period may be nil.
func laterPeriod(a, b *auditpb.Period) *auditpb.Period {
	if cmp.Or(cmp.Compare(a.GetUntil(), b.GetUntil()), cmp.Compare(b.GetFrom(), a.GetFrom())) < 0 {
		return b
	}
	return a
}

// recordedEnd returns the Until of the window's records.
func (w window) recordedEnd() int64 {
	if w.isLong() {
		return w.until
	}
	return 0
}

// counts returns the records with the repetitions.
func (s *foldSet) counts() (counts []*auditpb.Record) {
	for i, id := range s.ids {
		f := s.folds[i]
		if f.repeats == 0 {
			continue
		}
		e := id.shared.Entry
		e.Path = id.subject.path
		e.Set = id.subject.set
		e.Version = f.version
		r := f.intoCount(e.record(f.time))
		r.Until = s.recordedEnd()
		r.Summed = id.shared.summed
		counts = append(counts, r)
	}
	return counts
}

// costOf returns the most bytes that a record and its count take on the disk.
func costOf(r *auditpb.Record) float64 {
	const framing = 50
	return float64(2 * (proto.Size(r) + framing))
}
