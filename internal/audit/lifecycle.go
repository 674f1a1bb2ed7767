package audit

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	// syncDelay lets records share a sync. Records are promised to be durable within a second, and this leaves the disk
	// half of it.
	syncDelay = 500 * time.Millisecond
	// retryInterval is the wait between two attempts to reopen a chain that has failed.
	retryInterval = time.Second
	// reserveDuration is the time over which the log gradually reserves Config.ReserveBytes, so that a start is cheap.
	reserveDuration = time.Hour
	// memoryBytes bounds the ring of a detached node.
	memoryBytes = 16 << 20
	// A segment ends after 1/cutShare of Config.Keep, since only whole segments expire.
	cutShare = 16
)

// Open begins to record under a key, which the caller may wipe afterwards. If the files cannot be opened, the log keeps
// trying, and Status says why. Call Open once.
func (l *Log) Open(key dsv.Secret) {
	l.keys.set(key)
	l.openChain(false)
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	l.wg.Go(func() { l.run(ctx) })
	go l.writer.work(ctx) // Close must not wait for a write that hangs.
}

// Close flushes the open folds, waits for the disk, and wipes the keys. The log must not be used afterwards.
func (l *Log) Close() {
	if l.stop == nil {
		return
	}
	l.shutdownOnce.Do(l.shutdown)
	if c := l.writer.chain.Load(); c != nil {
		c.Close()
	}
	l.journals.close()
	l.copies.close()
	l.keys.wipe()
}

// shutdown writes the last records, and refuses all later ones.
func (l *Log) shutdown() {
	l.stop()
	l.wg.Wait()
	l.flush(anyWindow)
	_, _ = l.appendAll([]*auditpb.Record{l.ownRecord(dsv.AuditStop, "")}) // The writer remembers a failure.
	l.savePeriods()
	l.writer.close()
	l.syncJournals()
}

func (l *Log) ownRecord(op dsv.AuditOp, detail string) *auditpb.Record {
	e := Entry{Operation: op, Caller: NamedCaller("node", string(l.cfg.Node)), Detail: detail, Count: 1}
	return e.record(time.Now().UnixMicro())
}

// appendAll appends records a few at a time, and releases the lock in between, so that requests are not held up.
// It returns the sequence number of the last one.
func (l *Log) appendAll(records []*auditpb.Record) (last uint64, _ error) {
	const recordsPerWrite = 32
	for some := range slices.Chunk(records, recordsPerWrite) {
		if err := l.writer.lock(); err != nil {
			return 0, err
		}
		first, err := l.writer.append(some...)
		l.writer.unlock()
		if err != nil {
			return 0, err
		}
		last = first + uint64(len(some)) - 1
	}
	return last, nil
}

// flush closes the folds of some windows, and appends their counts.
func (l *Log) flush(which func(window) bool) {
	l.flushLock <- struct{}{}
	defer func() { <-l.flushLock }()
	if l.writer.lock() != nil {
		return
	}
	closed := l.folds.close(which)
	l.writer.unlock()
	for _, s := range closed {
		last, err := l.appendAll(s.counts())
		switch {
		case s.journal == nil, err == errClosed:
		case err != nil:
			l.writer.fail(err) // Opening the chain again takes the counts from the journal.
		default:
			l.journals.retire(s.journal, last)
		}
	}
}

// openChain opens the chain from its files, in place of the one that is open.
func (l *Log) openChain(again bool) {
	if l.writer.lock() != nil {
		return
	}
	defer l.writer.unlock()
	if old := l.writer.chain.Load(); old != nil {
		old.Close()
	}
	c, err := l.load()
	if err == nil {
		_, active, _ := c.Span()
		l.startedEmpty.Store(active.Next() == 1)
		if !l.inMemory.Load() {
			l.loadKeep()
		}
		l.writer.chain.Store(c)
	}
	detail := ""
	if err == nil && again {
		detail = "after a time without records"
		err = c.Sync() // Without this, a disk whose syncs fail would seem to recover at every attempt.
	}
	if err != nil {
		l.writer.fail(err)
		return
	}
	l.folds.close(anyWindow) // Their records may be gone.
	l.writer.failure.Store(nil)
	if err := l.replayJournals(c); err != nil {
		l.writer.fail(err)
		return
	}

	l.sealedMu.Lock()
	first := append(l.sealedRecords, l.ownRecord(dsv.AuditStart, detail))
	l.sealedRecords = nil
	l.sealedMu.Unlock()
	for _, r := range first {
		_, _ = l.writer.append(r) // The writer remembers a failure.
	}
}

func (l *Log) load() (_ *chain.Chain, err error) {
	cfg := chain.Config{
		Volume:   l.cfg.Volume,
		Describe: describe,
		Keep:     l.cfg.Keep,
		MaxBytes: l.cfg.MaxBytes,
		HasRoom:  l.cfg.Room,
	}
	l.inMemory.Store(l.cfg.Detached())
	if l.inMemory.Load() {
		cfg.Volume = chain.NewMemory()
		cfg.MaxBytes = memoryBytes
		cfg.HasRoom = func() bool { return true }
	} else if err := l.loadKeys(); err != nil {
		return nil, err
	} else if err := errors.Join(l.loadOrigin(), l.loadPeriods(), l.loadCopies()); err != nil {
		return nil, err
	}
	cfg.Keys = l.keys.all()
	return chain.Open(cfg)
}

// run syncs the records and looks after the ring until ctx ends. An idle log wakes once a minute.
func (l *Log) run(ctx context.Context) {
	began := time.Now()
	minute := time.NewTimer(untilNextMinute())
	defer minute.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-minute.C:
			minute.Reset(untilNextMinute())
			l.flushMinute()
		case <-l.writer.urgent:
		case <-l.writer.dirty:
			select {
			case <-ctx.Done():
				return
			case <-l.writer.urgent:
			case <-time.After(syncDelay):
			}
		}
		l.writer.sync()
		l.syncJournals()
		if !l.recover(ctx) {
			return
		}
		l.savePeriods()
		share := min(1, float64(time.Since(began))/float64(reserveDuration))
		// Without a spare file, Append looks for one itself, and its error is then reported.
		_ = l.writer.chain.Load().Reserve(int64(share * float64(l.cfg.ReserveBytes)))
	}
}

func untilNextMinute() time.Duration {
	now := time.Now().UnixMicro()
	return time.Duration(MinuteOf(now)+Minute-now) * time.Microsecond
}

// recover opens a failed chain again. It returns false if ctx ends before that succeeds.
func (l *Log) recover(ctx context.Context) bool {
	for delay := time.Duration(0); l.writer.failure.Load() != nil; delay = retryInterval {
		if !sleep.For(ctx, delay) {
			return false
		}
		l.openChain(true)
		if l.writer.failure.Load() == nil {
			l.cfg.Logger.Info("this node writes its audit log again")
		}
	}
	return true
}

// flushMinute appends the counts of the windows that are over, and lets old records expire.
func (l *Log) flushMinute() {
	now := time.Now().UnixMicro()
	l.flush(func(w window) bool { return !w.has(now) })
	if l.inMemory.Load() && !l.cfg.Detached() {
		l.openChain(true)
	}
	if l.writer.err() != nil || l.writer.lock() != nil {
		return
	}
	l.budgets.forgetIdle()
	c := l.writer.chain.Load()
	_, active, _ := c.Span()
	var err error
	if active.Count > 0 && time.Since(time.UnixMicro(active.Oldest)) > l.cfg.Keep/cutShare && c.CanRotate() {
		err = c.Rotate()
	}
	l.writer.unlock()
	if err == nil {
		err = c.Expire()
	}
	if err != nil {
		l.writer.fail(err)
	}
}
