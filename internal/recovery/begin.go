package recovery

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/sleep"
)

// ErrOther means that two tools make the log anew at the same time.
var ErrOther = errors.New("somebody else makes the log anew at the same time: agree on who goes on, then run this again")

// Ahead is how far the number of a log may be ahead of the newest one that the operator has signed.
// Generation numbers are limited, so an invented number or topic name must not use them up.
const Ahead = 100

// Begin makes the topics of a new generation of the log after cfg.Generation, and returns it. It
// gives up all other incomplete generations for good: the tool that began them has stopped, or
// finds out at its end (see Newer). So there are never two new logs, each with nodes that follow
// it. now is the newest CONFIG, and key is an operator's key in it. The number of the new log is above used.
func Begin(ctx context.Context, cfg commitlog.Config, now meta.Config, key ed25519.PrivateKey, used int) (_ *commitlog.Log, _ int, err error) {
	next := cfg
	if next.Generation, err = giveUpOthers(ctx, cfg, now, key, used, 0); err != nil {
		return nil, 0, err
	}
	making, cancel := context.WithTimeout(ctx, time.Minute) // it would wait for brokers that are off
	defer cancel()
	if err := commitlog.Init(making, next); err != nil {
		return nil, 0, err
	}
	l, err := commitlog.Open(ctx, next)
	if err != nil {
		return nil, 0, err
	}
	if err = mark(ctx, l, next, key); err == nil {
		if c, failed := readControl(ctx, next, now); failed != nil && !errors.Is(failed, errForeign) { // anybody may have copied a CONFIG into it
			err = failed
		} else if c.begun(now.Operators, cfg.ClusterID) > 1 {
			err = ErrOther
		} else { // another tool may have taken another number meanwhile. Each marks its own log before it looks, so one sees the other
			_, err = giveUpOthers(ctx, cfg, now, key, used, next.Generation)
		}
	}
	if err != nil {
		_ = l.Close()
		return nil, 0, err
	}
	return l, next.Generation, nil
}

// giveUpOthers marks the generations after cfg.Generation, but for own and those that nobody has begun. It returns
// a number above used for a new one, or ErrOther if one of them is complete.
func giveUpOthers(ctx context.Context, cfg commitlog.Config, now meta.Config, key ed25519.PrivateKey, used, own int) (int, error) {
	later, err := commitlog.Generations(ctx, cfg)
	if err != nil {
		return 0, err
	}
	next, unused := cfg, 0
	for _, g := range later {
		next.Generation = g
		c, err := readControl(ctx, next, now)
		if g == own || lacksTopic(err) {
			continue
		}
		if err != nil && !errors.Is(err, errForeign) {
			return 0, err
		}
		l, err := commitlog.Open(ctx, next)
		if err != nil {
			return 0, err
		}
		spans, err := l.Spans(ctx, l.Partitions()[:cfg.Partitions]...) // not the control topic, into which others may write
		empty := !slices.ContainsFunc(spans, func(s commitlog.Span) bool { return s.End != l.First() })
		if empty && err == nil && c.begun(now.Operators, cfg.ClusterID) == 0 && g > used && g <= max(cfg.Generation, used)+Ahead {
			unused = g // Kafka's administrator has made its topics for us
		} else if err == nil {
			err = mark(ctx, l, next, key)
		}
		_ = l.Close()
		if err != nil {
			return 0, err
		}
	}
	if newest, err := Newer(ctx, cfg, now); err != nil || newest != cfg.Generation {
		return 0, cmp.Or(err, ErrOther)
	}
	next.Generation = cmp.Or(unused, max(cfg.Generation, used)+1)
	for unused == 0 && slices.Contains(later, next.Generation) {
		next.Generation++
	}
	return next.Generation, nil
}

// markType is the type of the settings with which tools begin a log, or give up that of another tool. Nodes
// have no such settings.
const markType = "log"

const filledType = "log filled"

// Filled returns the record with which the operator says that all other partitions of the log that made begins have
// their state. It belongs in the control topic, between made and the state. Without it, whoever has the key of
// the log could complete that topic with copies, and nodes would wait for states that never come. It names the key of the log by its
// SHA-256: a cluster that is restored for practice has another, so its log never counts in the living one. Earlier versions named none.
func Filled(made meta.Config, key ed25519.PrivateKey, logKey dsv.Secret, restored bool) *auth.Setting {
	s := &auth.Setting{Type: filledType, Id: strconv.Itoa(made.Generation), Value: named(logKey)}
	if restored { // earlier versions would skip its revocations, so they must not follow this log
		s.Type += " from backups"
	}
	auth.SignAs(auth.Operator, key, made.ID(), s)
	return s
}

// named returns how a record names the key of a log.
func named(logKey dsv.Secret) []byte { return new(sha256.Sum256(logKey.Reveal()))[:] }

// mark records in the control topic that this tool was there. The incarnation tells tools apart. Then it names the key of the log, as Filled does.
func mark(ctx context.Context, l *commitlog.Log, cfg commitlog.Config, key ed25519.PrivateKey) error {
	s := &auth.Setting{Type: markType, Id: strconv.Itoa(cfg.Generation), Value: append(cfg.Incarnation[:], named(cfg.Key)...)}
	auth.SignAs(auth.Operator, key, cfg.ClusterID, s)
	return Append(ctx, l, &metapb.Record{Body: &metapb.Record_Setting{Setting: s}}, commitlog.Control)
}

// Append appends a tool's record to some partitions at once, and returns when all have it.
func Append(ctx context.Context, l *commitlog.Log, rec *metapb.Record, to ...dsv.Partition) error {
	body, err := meta.Encode(rec)
	if err != nil {
		return err
	}
	var g errgroup.Group
	for _, p := range to {
		g.Go(func() error { return appendOne(ctx, l, body, p) })
	}
	return g.Wait()
}

// appendOne tries again while the log does not answer, until ctx ends.
func appendOne(ctx context.Context, l *commitlog.Log, body []byte, p dsv.Partition) error {
	done := make(chan error, 1)
	acked := func(_ int64, err error) { done <- err }
	for err := l.Append(p, body, acked); err != nil; err = l.Append(p, body, acked) {
		if !errors.Is(err, commitlog.ErrSilent) || !sleep.For(ctx, 100*time.Millisecond) {
			return err
		}
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("partition %d did not acknowledge: %w", p, ctx.Err())
	}
}
