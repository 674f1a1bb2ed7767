package audit

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/format"
)

// Config configures a Log. It has no defaults.
type Config struct {
	Node      dsv.NodeID
	Cluster   string     // id
	MemberKey dsv.Secret // signs the heads
	Logger    *slog.Logger

	Volume chain.Volume
	// Detached reports whether the node has no directory of its own now. Then the newest records are kept in memory.
	Detached func() bool
	// Room reports whether the disk can spare another file.
	Room func() bool
	// Level returns the cluster's format level, or 0 while that is not known.
	Level func() format.Level

	Keep         time.Duration
	MaxBytes     int64
	ReserveBytes int64 // are reserved ahead of the records, within an hour of the start
	Sync         bool  // Record waits for the disk
}

// Log is the audit log of one node. It is safe for concurrent use. A nil Log records nothing.
type Log struct {
	cfg      Config
	keys     keyring
	writer   *writer
	folds    folds
	journals journals
	groups   groups
	budgets  budgets // guarded by the writer's lock
	witness  witness
	copies   copies
	sender   sender
	signed   atomic.Pointer[auditpb.Head] // the last head that it has signed

	flushLock chan struct{} // held while counts are neither in folds nor in the chain

	origin       atomic.Pointer[origin]
	startedEmpty atomic.Bool // the chain had no record when it was opened
	usedStore    bool        // see MarkStoreUsed

	unrecorded periodList // periods in which this node served requests that it could not record
	rolledBack periodList // see checkOwnHeads

	expiredUntil atomic.Int64 // see keepState

	inMemory atomic.Bool
	missed   atomic.Int64
	summed   atomic.Int64

	sealedMu      sync.Mutex
	sealedRecords []*auditpb.Record // see RecordSealed

	stop         context.CancelFunc // nil before Open
	wg           sync.WaitGroup
	shutdownOnce sync.Once
}

// New returns a log that records nothing before Open.
func New(cfg Config) *Log {
	l := &Log{
		cfg:     cfg,
		writer:  newWriter(cfg.Logger),
		budgets: budgets{maxBytes: cfg.MaxBytes, keep: cfg.Keep, accounts: map[accountKey]*account{}},

		flushLock: make(chan struct{}, 1),
	}
	l.sender.init()
	return l
}

// Record returns nil once the operating system has each entry, or an occurrence in this minute that it repeats. With
// Config.Sync it waits for the disk. After an error, the caller must not give a shard to a reader.
//
// The entries share one write. They must have the same GivenTo.
func (l *Log) Record(entries ...Entry) error {
	err := l.record(entries)
	if err != nil && err != errClosed {
		l.missed.Add(int64(len(entries)))
	}
	return err
}

// record is Record without counting what was missed.
func (l *Log) record(entries []Entry) error {
	if l == nil || len(entries) == 0 {
		return nil
	}
	givesShard := entries[0].GivenTo != ""
	if givesShard && l.sender.leaving() {
		return errClosed
	}
	sequence, err := l.foldOrWrite(entries)
	if err != nil && err != errClosed && !givesShard { // A holder that cannot record gives no shard.
		now := time.Now().UnixMicro()
		l.unrecorded.add(&auditpb.Period{From: now - diskTimeout.Microseconds(), Until: now + 1})
	}
	if err == nil && l.cfg.Sync {
		err = l.writer.awaitDurable(sequence)
	}
	return err
}

// foldOrWrite returns a sequence number that is not below those of the records that stand for the entries.
func (l *Log) foldOrWrite(entries []Entry) (uint64, error) {
	if err := l.writer.err(); err != nil {
		return 0, err
	}
	now := time.Now().UnixMicro()
	fresh, folded := l.fold(entries, now)
	if len(fresh) == 0 {
		return folded, nil
	}
	if to := fresh[0].GivenTo; to == "" || to == l.cfg.Node {
		written, err := l.writeInGroup(fresh)
		return max(folded, written), err
	}
	// If this write hangs, the gateway asks another holder.
	if err := l.writer.lock(); err != nil {
		return 0, err
	}
	defer l.writer.unlock()
	written, err := l.writeWithinBudget(fresh, now)
	return max(folded, written), err
}

// freshEntry is an entry of which the operating system has no occurrence in this minute.
type freshEntry struct {
	Entry
	hash uint64 // of its foldKey
}

// fold counts the entries that repeat a record, and returns the highest sequence number of those records. It copies only
// the other entries, so a repetition allocates nothing.
func (l *Log) fold(entries []Entry, now int64) (fresh []freshEntry, highest uint64) {
	for i, e := range entries {
		e.Count = max(e.Count, 1)
		key := foldKey{Entry: e.foldFields()}
		hash := key.hash()
		sequence, ok := l.folds.repeat(&key, hash, e.Count, now)
		highest = max(highest, sequence)
		if !ok {
			fresh = append(slices.Grow(fresh, len(entries)-i), freshEntry{e, hash})
		}
	}
	return fresh, highest
}

// writeWithinBudget writes the entries that their callers' budgets allow, and summarizes the others. It returns the
// highest sequence number, and must be called with the writer's lock.
func (l *Log) writeWithinBudget(entries []freshEntry, now int64) (highest uint64, _ error) {
	defer l.limitFolds(now)
	for len(entries) > 0 {
		twins, sequence, err := l.writeDistinct(entries, now)
		if err != nil {
			return 0, err
		}
		entries = twins
		highest = max(highest, sequence)
	}
	return highest, nil
}

// writeDistinct is writeWithinBudget for the first entry of each fold. It returns the twins of those that it has
// written, which can be counted now.
func (l *Log) writeDistinct(entries []freshEntry, now int64) (twins []freshEntry, highest uint64, _ error) {
	firsts := make([]firstRecord, 0, len(entries))
	var repetitions []repetition
	taken := make(map[uint64]bool, len(entries))
	for _, e := range entries {
		if taken[e.hash] {
			twins = append(twins, e)
			continue
		}
		key := foldKey{Entry: e.foldFields()}
		if sequence, ok := l.folds.repeat(&key, e.hash, e.Count, now); ok { // Another request came first.
			highest = max(highest, sequence)
			continue
		}
		if ref, ok := l.folds.findLong(&key, e.hash, now); ok {
			repetitions = append(repetitions, repetition{ref, e.Count})
			taken[e.hash] = true
			continue
		}
		r := e.record(now)
		account := l.budgets.accountFor(&e.Entry)
		if account.spend(costOf(r)) {
			set := l.setFor(now, l.budgets.foldLength(&e.Entry, now), len(firsts))
			firsts = append(firsts, firstRecord{r, key, e.hash, set})
			taken[e.hash] = true
			continue
		}
		sequence, err := l.summarize(e.Entry, account, now)
		if err != nil {
			return nil, 0, err
		}
		highest = max(highest, sequence)
	}
	repeated, err := l.writeRepetitions(repetitions, now)
	if err != nil {
		return nil, 0, err
	}
	written, err := l.write(firsts)
	return twins, max(highest, repeated, written), err
}

// setFor returns the set for a new fold, to which up to waiting others are still to be added. Where there can be no
// long fold, that is the set of the minute. It must be called with the writer's lock.
func (l *Log) setFor(now, length int64, waiting int) *foldSet {
	w := windowAt(now, length)
	s := l.folds.setOf(w)
	if !w.isLong() {
		if s == nil {
			s = l.folds.begin(w, nil)
		}
		return s
	}
	if s == nil && l.cfg.Level().Has(format.LongFolds) && !l.inMemory.Load() && l.cfg.Room() {
		if j, err := l.createJournal(w); err == nil {
			s = l.folds.begin(w, j)
		}
	}
	if s == nil || len(s.folds)+waiting >= maxLongFolds {
		return l.setFor(now, Minute, waiting)
	}
	return s
}

// summarize counts an entry in a summed record, because its account is over budget. It must be called with the writer's lock.
func (l *Log) summarize(e Entry, account *account, now int64) (uint64, error) {
	l.summed.Add(1)
	key := &foldKey{Entry: e.perNamespace(), summed: true}
	sequence, ok := l.folds.repeat(key, key.hash(), e.Count, now)
	if !ok && !account.spendSum(MinuteOf(now)) {
		key.Entry = e.perAccount()
		sequence, ok = l.folds.repeat(key, key.hash(), e.Count, now)
	}
	if ok {
		return sequence, nil
	}
	r := key.record(now)
	r.Count = e.Count
	r.Summed = true
	return l.write([]firstRecord{{r, *key, key.hash(), l.setFor(now, Minute, 0)}})
}

// firstRecord is the record that opens a fold.
type firstRecord struct {
	record *auditpb.Record
	key    foldKey
	hash   uint64
	set    *foldSet
}

// write appends the first record of each fold, and returns the sequence number of the last. It must be called with the
// writer's lock.
func (l *Log) write(firsts []firstRecord) (sequence uint64, _ error) {
	if len(firsts) == 0 {
		return 0, nil
	}
	records := make([]*auditpb.Record, len(firsts))
	for i, f := range firsts {
		f.record.Until = f.set.recordedEnd()
		records[i] = f.record
	}
	first, err := l.writer.append(records...)
	if err != nil {
		return 0, err
	}
	for i, f := range firsts {
		sequence = first + uint64(i)
		l.folds.add(f.set, &firsts[i].key, f.hash, f.record, sequence)
	}
	return sequence, nil
}

// limitFolds closes the folds of a minute that has too many. It must be called with the writer's lock.
func (l *Log) limitFolds(now int64) {
	if s := l.folds.setOf(windowAt(now, Minute)); s == nil || len(s.folds) < maxFolds {
		return
	}
	for _, s := range l.folds.close(isMinute) {
		_, _ = l.writer.append(s.counts()...) // The writer remembers a failure.
	}
}

// RecordSealed keeps an entry in memory until the log is opened. It is for the few events of unsealing, which happen
// before the node has its root key.
func (l *Log) RecordSealed(e Entry) {
	e.Count = 1
	l.sealedMu.Lock()
	defer l.sealedMu.Unlock()
	l.sealedRecords = append(l.sealedRecords, e.record(time.Now().UnixMicro()))
}

// Status is the condition of a log.
type Status struct {
	Failure  error     // why the node cannot record, or nil
	Dropping bool      // records that are younger than Config.Keep are gone
	Since    time.Time // the node has all its records from this time on
	Bytes    int64     // of the files of its own chain
	Records  uint64    // appended since the chain began
	Missed   int64     // entries that could not be recorded since the start
	Summed   int64     // entries over budget since the start

	CopyBytes int64  // of the copies of other chains
	Uncopied  uint64 // records on this disk that no other member is known to have
	Copying   bool   // more uncopied records are waiting than the node could send while it stops
	Refused   bool   // no member accepts some records: too many of them, or for longer than refusalBackoff
}

// Status returns the log's condition, without waiting for the disk.
func (l *Log) Status() Status {
	s := Status{Missed: l.missed.Load(), Summed: l.summed.Load()}
	s.CopyBytes = l.copies.bytes()
	backlog := l.sender.backlog.Load()
	s.Uncopied = backlog.waiting + backlog.refused
	s.Copying = backlog.waiting > maxBacklog
	s.Refused = backlog.refused > maxBacklog || backlog.refused > 0 && time.Since(backlog.refusedSince) >= refusalBackoff
	if err := l.writer.err(); err != errClosed {
		s.Failure = err
	}
	if c := l.writer.chain.Load(); c != nil {
		oldest, active, bytes := c.Span()
		s.Since = time.UnixMicro(oldest.Since)
		s.Dropping = l.droppedEarly(&oldest) && !l.inMemory.Load()
		s.Bytes = bytes
		s.Records = active.Next() - 1
	}
	return s
}

// droppedEarly reports whether the records before the oldest segment should still be there.
func (l *Log) droppedEarly(oldest *chain.Segment) bool {
	return oldest.First > 1 && oldest.Since > l.expiredUntil.Load() && time.Since(time.UnixMicro(oldest.Since)) < l.cfg.Keep
}
