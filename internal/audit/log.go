package audit

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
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

	Keep         time.Duration
	MaxBytes     int64
	ReserveBytes int64 // are reserved ahead of the records, within an hour of the start
	Sync         bool  // Record waits for the disk
}

// Log is the audit log of one node. It is safe for concurrent use. A nil Log records nothing.
type Log struct {
	cfg     Config
	keys    keyring
	writer  *writer
	folds   folds
	budgets budgets // guarded by the writer's lock
	witness witness
	copies  copies
	sender  sender
	signed  atomic.Pointer[auditpb.Head] // the last head that it has signed

	origin    atomic.Pointer[origin]
	begun     atomic.Bool // the chain had no record when it was opened
	usedStore bool        // see UsedStore

	unrecorded periodList // this node served requests that it could not record
	rolledBack periodList // see checkOwnHeads

	inMemory atomic.Bool
	missed   atomic.Int64
	summed   atomic.Int64

	earlyMu sync.Mutex
	early   []*auditpb.Record // see RecordSealed

	stop    context.CancelFunc // nil before Open
	wg      sync.WaitGroup
	endOnce sync.Once
}

// New returns a log that records nothing before Open.
func New(cfg Config) *Log {
	l := &Log{
		cfg:     cfg,
		writer:  newWriter(cfg.Logger),
		budgets: budgets{maxBytes: cfg.MaxBytes, keep: cfg.Keep, accounts: map[accountKey]*account{}},
	}
	l.sender.init()
	return l
}

// Record returns nil once the operating system has e, or an earlier record of this minute that e repeats. With
// Config.Sync it waits for the disk. After an error, the caller must not give a shard to a reader.
func (l *Log) Record(e Entry) error {
	if l == nil {
		return nil
	}
	if e.GivenTo != "" && l.sender.leaving() {
		return errClosed
	}
	sequence, err := l.foldOrWrite(e)
	if err != nil && err != errClosed && e.GivenTo == "" { // A holder that cannot record gives no shard.
		now := time.Now().UnixMicro()
		l.unrecorded.add(&auditpb.Period{From: now - patience.Microseconds(), Until: now + 1})
	}
	if err == nil && l.cfg.Sync {
		err = l.writer.awaitDurable(sequence)
	}
	if err != nil && err != errClosed {
		l.missed.Add(1)
	}
	return err
}

// foldOrWrite returns the sequence number of the record that stands for e.
func (l *Log) foldOrWrite(e Entry) (uint64, error) {
	if err := l.writer.err(); err != nil {
		return 0, err
	}
	e.Count = max(e.Count, 1)
	now := time.Now().UnixMicro()
	key := &foldKey{Entry: e.identity(), minute: MinuteOf(now)}
	if sequence, ok := l.folds.repeat(key, e.Count, now); ok {
		return sequence, nil
	}
	if err := l.writer.lock(); err != nil {
		return 0, err
	}
	if e.GivenTo != "" && e.GivenTo != l.cfg.Node { // If this write hangs, the gateway asks another holder.
		defer l.writer.unlock()
		return l.charge(e, now)
	}
	first := e // Only this copy escapes, so a repetition allocates nothing.
	return l.writer.unlockAfter(func() (uint64, error) { return l.charge(first, now) })
}

// charge writes an entry if its caller's budget allows. It must be called with the writer's lock.
func (l *Log) charge(e Entry, now int64) (uint64, error) {
	key := &foldKey{Entry: e.identity(), minute: MinuteOf(now)}
	if sequence, ok := l.folds.repeat(key, e.Count, now); ok { // Another request came first.
		return sequence, nil
	}
	r := e.record(now)
	account := l.budgets.of(&e)
	if account.spend(costOf(r)) {
		return l.write(key, r)
	}
	return l.sum(e, account, now)
}

// sum counts an entry of an account that is over its budget. It must be called with the writer's lock.
func (l *Log) sum(e Entry, account *account, now int64) (uint64, error) {
	l.summed.Add(1)
	key := &foldKey{Entry: e.perNamespace(), minute: MinuteOf(now), summed: true}
	sequence, ok := l.folds.repeat(key, e.Count, now)
	if !ok && !account.spendSum(key.minute) {
		key.Entry = e.perAccount()
		sequence, ok = l.folds.repeat(key, e.Count, now)
	}
	if ok {
		return sequence, nil
	}
	r := key.record(now)
	r.Count = e.Count
	r.Summed = true
	return l.write(key, r)
}

// write appends the first record of a fold. It must be called with the writer's lock.
func (l *Log) write(key *foldKey, r *auditpb.Record) (uint64, error) {
	sequence, err := l.writer.append(r)
	if err != nil {
		return 0, err
	}
	if full := l.folds.add(key, r, sequence); full {
		for _, count := range l.folds.end(noMinute) {
			_, _ = l.writer.append(count) // The writer remembers a failure.
		}
	}
	return sequence, nil
}

// RecordSealed keeps an entry in memory until the log is opened. It is for the few events that lead to the root key.
func (l *Log) RecordSealed(e Entry) {
	e.Count = 1
	l.earlyMu.Lock()
	defer l.earlyMu.Unlock()
	l.early = append(l.early, e.record(time.Now().UnixMicro()))
}

// Status is the condition of a log.
type Status struct {
	Failure  error     // why the node cannot record, or nil
	Dropping bool      // records that are younger than Config.Keep are gone
	Since    time.Time // from when on the node has its records
	Bytes    int64     // of the files of its own chain
	Records  uint64    // that the chain has got since it began
	Missed   int64     // entries that could not be recorded since the start
	Summed   int64     // entries over budget since the start

	CopyBytes int64  // of the copies of other chains
	Uncopied  uint64 // records on this disk that no other member is known to have
	Copying   bool   // more of those are on their way than a stop could still send
	Refused   bool   // no member takes some of them: as many, or for refusalLasts by now
}

// Status does not wait for the disk.
func (l *Log) Status() Status {
	s := Status{Missed: l.missed.Load(), Summed: l.summed.Load()}
	s.CopyBytes = l.copies.bytes()
	backlog := l.sender.backlog.Load()
	s.Uncopied = backlog.waiting + backlog.refused
	s.Copying = backlog.waiting > maxBacklog
	s.Refused = backlog.refused > maxBacklog || backlog.refused > 0 && time.Since(backlog.refusedSince) >= refusalLasts
	if err := l.writer.err(); err != errClosed {
		s.Failure = err
	}
	if c := l.writer.chain.Load(); c != nil {
		oldest, active, bytes := c.Ends()
		s.Since = time.UnixMicro(oldest.Since)
		s.Dropping = l.droppedEarly(&oldest) && !l.inMemory.Load()
		s.Bytes = bytes
		s.Records = active.Next() - 1
	}
	return s
}

// droppedEarly reports whether the records before the oldest segment should still be there.
func (l *Log) droppedEarly(oldest *chain.Segment) bool {
	return oldest.First > 1 && time.Since(time.UnixMicro(oldest.Since)) < l.cfg.Keep
}
