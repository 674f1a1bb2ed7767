package recovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// Newer returns the newest complete generation of the log after cfg.Generation, or cfg.Generation if there is
// none. It ignores a generation that does not continue from own, the newest CONFIG that the caller knows.
// It takes as long as the control topics need, and fails when Kafka stops to answer.
func Newer(ctx context.Context, cfg commitlog.Config, own meta.Config) (int, error) {
	asking, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	later, err := commitlog.Generations(asking, cfg)
	if err != nil {
		return cfg.Generation, err
	}
	next := cfg
	for _, next.Generation = range later {
		c, err := readControl(ctx, next, own)
		switch settings, wrong := errors.AsType[*commitlog.SettingsError](err); {
		case errors.Is(err, errForeign), lacksTopic(err), wrong && settings.Unused:
		case err != nil:
			return cfg.Generation, fmt.Errorf("generation %d of the log: %w", next.Generation, err)
		case c.whole && c.now.Epoch >= own.Epoch: // else it may end before a key was replaced
			return next.Generation, nil
		}
	}
	return cfg.Generation, nil
}

// lacksTopic reports whether err is of a generation that has only one of its topics. Nobody can follow that.
func lacksTopic(err error) bool {
	wrong, ok := errors.AsType[*commitlog.SettingsError](err)
	return ok && wrong.Missing() != ""
}

var errForeign = errors.New("the new log is signed by keys of the operator that do not count here")

// controlTopic is what the control topic of a generation says.
type controlTopic struct {
	now   meta.Config // in force
	made  meta.Config // with which this generation begins; the zero Config for the first
	whole bool        // it has its whole state, after that CONFIG and the operator's word (see Filled)
	marks []*auth.Setting
}

// begun is how many tools of the operator have begun this generation or given it up (see Begin).
func (c *controlTopic) begun(operators [][]byte, cluster string) int {
	by := map[string]bool{}
	for _, s := range c.marks {
		if auth.SignedByAny(operators, cluster, s) {
			by[string(s.GetValue())] = true
		}
	}
	return len(by)
}

// readControl reads the control topic, which nodes never trim. It is not whole if somebody else has, or if a second
// tool of the operator gave it up before it had its state. It ignores the marks of anybody else. own is
// the CONFIG that must be there, if it has an epoch.
func readControl(ctx context.Context, cfg commitlog.Config, own meta.Config) (c controlTopic, err error) {
	asking, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	l, err := commitlog.Open(asking, cfg)
	if err != nil {
		return c, err
	}
	defer func() { _ = l.Close() }()
	spans, err := l.Spans(asking, commitlog.Control)
	if err != nil || spans[0].End == spans[0].Begin {
		return c, err
	}
	begin, end := spans[0].Begin, spans[0].End
	chain := meta.Chain{ClusterID: cfg.ClusterID, Generation: cfg.Generation, Known: own}
	var want []byte
	filled, logKey := false, named(cfg.Key) // the operator has said so, of a log with this key
	err = Read(ctx, l, 2*answerTime, func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		if rec.Partition != commitlog.Control {
			return false, nil
		}
		if s := m.GetSetting(); !c.whole && cfg.Generation > 0 && s.GetType() == markType && s.GetId() == strconv.Itoa(cfg.Generation) && proto.Size(s) <= maxMark &&
			(len(s.GetValue()) == len(dsv.Incarnation{}) || bytes.HasSuffix(s.GetValue(), logKey)) { // earlier versions named no key
			c.marks = append(c.marks, s)
		}
		if pb := m.GetConfig(); pb != nil && chain.Add(pb) {
			if c.now, _ = chain.Now(); c.now.Places != nil && c.now.Generation == cfg.Generation {
				c.made = c.now
			}
		}
		if s := m.GetSetting(); !filled && strings.HasPrefix(s.GetType(), filledType) && bytes.HasPrefix(logKey, s.GetValue()) && auth.SignedByAny(c.made.Operators, c.made.ID(), s) {
			filled, want = true, c.made.Places[c.made.Partitions].Sum[:]
		}
		if rest, ok := meta.NextPiece(m.GetState(), want); ok {
			if want = rest; len(rest) == 0 {
				if c.begun(c.made.Operators, cfg.ClusterID) > 1 {
					return true, nil
				}
				c.whole = begin == l.First()
			}
		}
		return rec.Offset+1 >= end, nil
	})
	if _, all := chain.Now(); err == nil && uint64(len(all)) >= own.Epoch && !meta.Includes(all, own) {
		err = errForeign
	} else if c.whole && c.now.Partitions != cfg.Partitions {
		err = fmt.Errorf("log.partitions is %d, and the cluster has %d: correct the file, and start again", cfg.Partitions, c.now.Partitions)
	}
	if begin > l.First() { // a replaced key can have written what is left, so it confirms no state
		c.now = meta.Config{}
	}
	return c, cmp.Or(err, chain.TooOld)
}

const (
	answerTime = 30 * time.Second // for an answer of Kafka, with the logins at its brokers: each takes seven round trips. A batch that cannot be read is told within twice this
	goneAfter  = 5 * time.Second  // how often Read looks whether the topics that it reads are still there
	maxMark    = 256              // bytes; marks come before the CONFIGs that tell whose they are
)

var errStalled = errors.New("no more records come from the log")

// ErrUnreadable means that a partition has lost records while it was read.
var ErrUnreadable = errors.New("cannot be read")

// Read calls each with every record that is in the log, until that returns true, or none has come for patience.
// The message of a void record is nil.
func Read(ctx context.Context, l *commitlog.Log, patience time.Duration, each func(commitlog.Record, *metapb.Record) (bool, error)) error {
	if err := l.Start(l.FromOldest()); err != nil {
		return err
	}
	for last := time.Now(); time.Since(last) < patience; {
		wait, cancel := context.WithTimeout(ctx, goneAfter)
		b, err := l.Poll(wait)
		cancel()
		if topics := l.Gone(); topics != "" {
			return fmt.Errorf("the log is gone: %s was deleted or made anew while it was read", topics)
		}
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			continue
		}
		if err != nil {
			return err
		}
		for _, d := range b.Diverged {
			return fmt.Errorf("partition %d of the log %w: %s", d.Partition, ErrUnreadable, d.Reason)
		}
		for _, rec := range b.Records {
			if done, err := each(rec, meta.Decode(rec.Body)); done || err != nil {
				return err
			}
			last = time.Now()
		}
	}
	return errStalled
}

// Follow has a store follow the newest complete generation of the log, and returns it. Where the log
// does not have what the store lacks, it takes a state from the log. It can be called again after an
// error.
func Follow(ctx context.Context, st store.Store, cfg commitlog.Config, log *slog.Logger) (state.Generation, error) {
	t := taking{ctx: ctx, st: st, want: map[dsv.Partition][]byte{}, ends: map[dsv.Partition]int64{}}
	if err := store.View(ctx, st, func(tx store.Txn) (err error) {
		if t.now, err = state.ReadGeneration(tx); err == nil {
			t.own, t.known, err = configs(tx)
		}
		return err
	}); err != nil {
		return t.now, err
	}
	if !t.now.Whole { // its partitions may be from a log that was given up, or from different moments of a backup
		t.known = t.own
	}
	if !t.now.Whole && !t.now.Restored { // it has stopped while it took a state
		if done, err := state.Unspool(ctx, st, t.now.Number); done || err != nil {
			return state.Generation{Number: t.now.Number, Whole: done}, err
		}
	}
	cfg.Generation = t.now.Number
	newest, err := Newer(ctx, cfg, t.known)
	if err != nil {
		return t.now, err
	}
	if newest == t.now.Number {
		switch t.settings = t.now.Whole && newest > 0 && t.own.Epoch == 0; {
		case t.now.Restored:
			return t.now, errors.New("this node was made from a backup, and there is no log newer than the backup's; a backup cannot join a living cluster. If k others still have their shards, start this node with an empty data directory. Else see \"Backups\" in docs/OPERATIONS.md")
		case t.now.Whole && !t.settings:
			if lacks, err := lacking(ctx, st, cfg); err != nil || len(lacks) == 0 { // else the replica will say why
				return t.now, nil
			}
		}
	}
	cfg.Generation = newest
	if err := t.plan(cfg); err != nil {
		return t.now, err
	}
	next := state.Generation{Number: newest, Whole: true}
	if len(t.drop) > 0 {
		log.Warn("this node takes the state of some partitions from the log", "generation", newest, "partitions", t.drop)
		if err := t.spool(cfg); err != nil {
			return t.now, errors.Join(err, state.DropSpool(ctx, st))
		}
		next.Whole, err = state.Unspool(ctx, st, newest)
	} else {
		err = state.SetGeneration(ctx, st, next, false)
	}
	if err == nil && newest > t.now.Number {
		log.Warn("the log was made anew; this node follows it", "generation", newest)
	}
	return next, err
}

// configs returns the CONFIG of the control topic in a store, and the newest of any partition. They differ if
// the control topic is damaged.
func configs(tx store.Txn) (own, newest meta.Config, err error) {
	own, _, err = meta.ReadConfig(tx, commitlog.Control)
	newest = own
	for p := range dsv.Partition(own.Partitions) {
		c, _, failed := meta.ReadConfig(tx, p)
		if err = cmp.Or(err, failed); c.Epoch > newest.Epoch {
			newest = c
		}
	}
	return own, newest, err
}

// taking is a change to another generation under way, or to a state that stands in the log.
type taking struct {
	ctx      context.Context
	st       store.Store
	now      state.Generation
	own      meta.Config // in force in the store, the zero Config if it is new
	known    meta.Config // the newest of any partition
	settings bool        // the store lacks only the settings of the log that it follows

	drop []dsv.Partition          // whose rows are replaced
	want map[dsv.Partition][]byte // of them: sum of the next piece to take; none if the log has all records
	ends map[dsv.Partition]int64  // no piece of it comes after this place
}

// plan finds out which partitions need a state, and which one.
func (t *taking) plan(cfg commitlog.Config) error {
	c, err := readControl(t.ctx, cfg, t.known)
	if err != nil {
		return err
	}
	if c.made.Epoch <= t.own.Epoch && t.own.Generation != cfg.Generation {
		return errors.New("the new log does not know the newest CONFIG of this node")
	}
	l, err := commitlog.Open(t.ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	follows := t.now.Whole && t.now.Number == cfg.Generation
	spans, err := l.Spans(t.ctx, l.Partitions()...)
	if err != nil {
		return err
	}
	lacks := map[dsv.Partition]commitlog.Span{}
	for i, p := range l.Partitions() {
		var place meta.Place
		if c.made.Places != nil {
			place = c.made.Places[i]
		}
		begin, need := spans[i].Begin, t.settings && p == commitlog.Control
		if err := store.View(t.ctx, t.st, func(tx store.Txn) error {
			if follows {
				next, err := nextIn(l, tx, p)
				need = need || !t.settings && p != commitlog.Control && next < begin
				return err
			}
			mine, err := state.Place(tx, p)
			need = mine != place || begin > l.First()
			return err
		}); err != nil {
			return err
		}
		switch {
		case !need:
			continue
		case begin > l.First():
			lacks[p] = spans[i]
		case c.made.Places != nil:
			t.want[p], t.ends[p] = place.Sum[:], spans[i].End-1 // the state may be trimmed away before it is read
		}
		t.drop = append(t.drop, p)
	}
	return t.checkpoints(cfg, c.now, lacks)
}

// spool reads the states that are wanted into the spool of the store.
func (t *taking) spool(cfg commitlog.Config) error {
	want, count, err := t.want, uint32(0), state.DropSpool(t.ctx, t.st)
	for _, p := range t.drop {
		err = errors.Join(err, state.Spool(t.ctx, t.st, p, 0, nil))
	}
	if err != nil || len(want) == 0 {
		return err
	}
	l, err := commitlog.Open(t.ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	err = Read(t.ctx, l, searchFor, func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		p := rec.Partition
		if rest, ok := meta.NextPiece(m.GetState(), want[p]); ok {
			count++
			if err := state.Spool(t.ctx, t.st, p, count, m.GetState()); err != nil {
				return false, err
			}
			if want[p] = rest; len(rest) == 0 {
				delete(want, p)
			}
		}
		if end := t.ends[p]; end > 0 && rec.Offset >= end && want[p] != nil {
			return false, fmt.Errorf("%w: that of partition %d was deleted meanwhile", ErrNoState, p)
		}
		return len(want) == 0, nil
	})
	if errors.Is(err, errStalled) {
		return fmt.Errorf("%w: %w", ErrNoState, err)
	}
	return err
}
