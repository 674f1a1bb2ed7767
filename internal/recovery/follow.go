package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// ErrNoSnapshot means that the log lacks records which a store needs, and has no snapshot in their place.
var ErrNoSnapshot = errors.New("a state is missing")

// ErrRestoredWithoutLog means that a store from a backup has found no rebuilt log.
var ErrRestoredWithoutLog = errors.New("this node was made from a backup, and a backup cannot join a living cluster. " +
	"It needs a log that is newer than the backup: see docs/operate/restore.md#if-the-restore-is-refused")

// Follow makes st follow the newest complete generation of the log, and returns the generation that st has then. For
// each partition whose records do not continue from what st has, it loads a snapshot from the log. It can be repeated
// after an error or a crash.
func Follow(ctx context.Context, st store.Store, cfg commitlog.Config, log *slog.Logger) (state.Generation, error) {
	c := newCatchUp(st)
	err := store.View(ctx, st, func(tx store.Txn) (err error) {
		c.stored, err = state.ReadGeneration(tx)
		if err != nil {
			return err
		}
		c.control, c.known, err = readConfigs(tx)
		return err
	})
	stored := c.stored
	if err != nil {
		return stored, err
	}
	if !stored.Complete { // The partitions may be from an abandoned log, or from different moments of a backup.
		c.known = c.control
	}
	if !stored.Complete && !stored.Restored { // The node has stopped while it loaded snapshots.
		done, err := state.Unspool(ctx, st, stored.Number)
		if done || err != nil {
			return state.Generation{Number: stored.Number, Complete: done}, err
		}
	}

	cfg.Generation = stored.Number
	newest, err := NewestGeneration(ctx, cfg, c.known)
	if err != nil {
		return stored, err
	}
	if newest == stored.Number {
		c.onlySettings = stored.Complete && newest > 0 && c.control.Epoch == 0
		switch {
		case stored.Restored:
			return stored, ErrRestoredWithoutLog
		case stored.Complete && !c.onlySettings:
			trimmed, err := trimmedPartitions(ctx, st, cfg)
			if err != nil || len(trimmed) == 0 {
				return stored, nil // If the log has a fault, the replica will find and report it.
			}
		}
	}

	cfg.Generation = newest
	if err := c.plan(ctx, cfg); err != nil {
		return stored, err
	}
	next := state.Generation{Number: newest, Complete: true}
	if len(c.replace) == 0 {
		err = state.SetGeneration(ctx, st, next, false)
	} else {
		log.Warn("this node takes the state of some partitions from the log", "generation", newest, "partitions", c.replace)
		if err := c.spool(ctx, cfg); err != nil {
			return stored, errors.Join(err, state.DropSpool(ctx, st))
		}
		next.Complete, err = state.Unspool(ctx, st, newest)
	}
	if err == nil && newest > stored.Number {
		log.Warn("the log was rebuilt; this node follows it", "generation", newest)
	}
	return next, err
}

// readConfigs returns the CONFIG of the control topic in a store, and the newest of any partition. They differ if the
// control topic is damaged.
func readConfigs(tx store.Txn) (control, newest meta.Config, err error) {
	control, _, err = meta.ReadConfig(tx, commitlog.Control)
	newest = control
	for p := range dsv.Partition(control.Partitions) {
		conf, _, readErr := meta.ReadConfig(tx, p)
		err = cmp.Or(err, readErr)
		if conf.Epoch > newest.Epoch {
			newest = conf
		}
	}
	return control, newest, err
}

// catchUp finds the snapshots that a store needs to follow a log, and copies them into the store's spool.
type catchUp struct {
	st           store.Store
	stored       state.Generation // what the store follows now
	control      meta.Config      // the store's CONFIG of the control topic; zero in a new store
	known        meta.Config      // the store's newest CONFIG of any partition
	onlySettings bool             // the store lacks only the control topic of the log that it follows

	// replace are the partitions whose rows are replaced.
	replace []dsv.Partition
	// nextChunk has the checksum of the next chunk to copy. A partition that is read from its first record has no
	// entry.
	nextChunk map[dsv.Partition][]byte
	// lastOffset has the offset after which no chunk of the snapshot comes.
	lastOffset map[dsv.Partition]int64
}

func newCatchUp(st store.Store) *catchUp {
	return &catchUp{st: st, nextChunk: map[dsv.Partition][]byte{}, lastOffset: map[dsv.Partition]int64{}}
}

// plan decides which partitions are replaced, and by which snapshot: the one with which the generation begins, or a
// checkpoint if the partition has been trimmed.
func (c *catchUp) plan(ctx context.Context, cfg commitlog.Config) error {
	topic, err := readControl(ctx, cfg, c.known)
	if err != nil {
		return err
	}
	if topic.first.Epoch <= c.control.Epoch && c.control.Generation != cfg.Generation {
		return errors.New("the new log does not know the newest CONFIG of this node")
	}
	l, err := commitlog.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	spans, err := l.Spans(ctx, l.Partitions()...)
	if err != nil {
		return err
	}

	followsAlready := c.stored.Complete && c.stored.Number == cfg.Generation
	trimmed := map[dsv.Partition]commitlog.Span{}
	for i, p := range l.Partitions() {
		span := spans[i]
		isTrimmed := span.Begin > l.FirstOffset()
		var start meta.LogStart
		if topic.first.Starts != nil {
			start = topic.first.Starts[i]
		}
		replace := false
		err := store.View(ctx, c.st, func(tx store.Txn) error {
			if !followsAlready {
				own, err := state.LogStartOf(tx, p)
				replace = own != start || isTrimmed
				return err
			}
			next, err := nextOffset(l, tx, p)
			if p == commitlog.Control {
				replace = c.onlySettings
			} else {
				replace = !c.onlySettings && next < span.Begin
			}
			return err
		})
		switch {
		case err != nil:
			return err
		case !replace:
			continue
		case isTrimmed:
			trimmed[p] = span
		case topic.first.Starts != nil:
			c.nextChunk[p] = start.Sum[:]
			c.lastOffset[p] = span.End - 1 // The snapshot may be trimmed away before it is read.
		}
		c.replace = append(c.replace, p)
	}
	return c.findCheckpoints(ctx, cfg, topic.active, trimmed)
}

// spool copies the planned snapshots from the log into the spool of the store. It changes no other rows.
func (c *catchUp) spool(ctx context.Context, cfg commitlog.Config) error {
	err := state.DropSpool(ctx, c.st)
	for _, p := range c.replace {
		err = errors.Join(err, state.Spool(ctx, c.st, p, 0, nil))
	}
	if err != nil || len(c.nextChunk) == 0 {
		return err
	}
	l, err := commitlog.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()

	var spooled uint32
	err = Read(ctx, l, snapshotTimeout, func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		p := rec.Partition
		if rest, ok := meta.VerifyChunk(m.GetChunk(), c.nextChunk[p]); ok {
			spooled++
			if err := state.Spool(ctx, c.st, p, spooled, m.GetChunk()); err != nil {
				return false, err
			}
			c.nextChunk[p] = rest
			if len(rest) == 0 {
				delete(c.nextChunk, p)
			}
		}
		last := c.lastOffset[p]
		if last > 0 && rec.Offset >= last && c.nextChunk[p] != nil {
			return false, fmt.Errorf("%w: that of partition %d was deleted meanwhile", ErrNoSnapshot, p)
		}
		return len(c.nextChunk) == 0, nil
	})
	if errors.Is(err, errStalled) {
		return fmt.Errorf("%w: %w", ErrNoSnapshot, err)
	}
	return err
}
