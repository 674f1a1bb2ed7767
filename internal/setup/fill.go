package setup

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/rescue"
)

// newLog is a log whose topics were made just now.
type newLog struct {
	*commitlog.Log
	generation int
	configs    []*metapb.Config         // that have counted
	now        meta.Config              // the newest of them
	tokens     func(old []string) error // replaces them; nil: they stay
}

func (l *newLog) begin(ctx context.Context, cfg commitlog.Config, key ed25519.PrivateKey) (err error) {
	if l.Log, l.generation, err = rescue.Begin(ctx, cfg, l.now, key); err != nil {
		return logError("topics", err)
	}
	return nil
}

// fill writes the state of all partitions. The control topic comes last: with it the log is
// complete, and nodes follow it.
func (l *newLog) fill(ctx context.Context, next *metapb.Config, places []meta.Place, from [][]*reported) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	data := len(places) - 1
	for i := range data {
		wg.Go(func() {
			if err := l.fillOne(ctx, dsv.Partition(i), next, places[i], from[i]); err != nil {
				cancel(err)
			}
		})
	}
	wg.Wait()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	return l.fillOne(ctx, commitlog.Control, next, places[data], from[data])
}

// fillOne writes the state of a partition, which each node of from has. If one sends something else, the
// next one is asked.
func (l *newLog) fillOne(ctx context.Context, p dsv.Partition, next *metapb.Config, at meta.Place, from []*reported) error {
	for _, c := range append(slices.Clone(l.configs), next) {
		if err := appendConfig(ctx, l.Log, c, p); err != nil {
			return err
		}
	}
	var errs []error
	for _, n := range from {
		err := l.fillState(ctx, p, at, &n.Node)
		if err == nil || ctx.Err() != nil {
			return err
		}
		errs = append(errs, fmt.Errorf("the state of partition %d that %s sends: %w", p, n.ID, err))
	}
	return errors.Join(errs...)
}

// fillState writes the state that a node sends.
func (l *newLog) fillState(ctx context.Context, p dsv.Partition, at meta.Place, from *rescue.Node) error {
	want := at.Sum[:]
	var tokens []string
	return from.State(ctx, p, func(piece *metapb.State) error {
		var ok bool
		if want, ok = meta.NextPiece(piece, want); !ok {
			return errors.New("it differs from the state that the node reported")
		}
		ids, err := replica.JudgeState(p, piece, l.configs, l.now)
		if err != nil {
			return err
		}
		tokens = append(tokens, ids...)
		if len(want) == 0 && l.tokens != nil && p == commitlog.Control { // before the log is complete
			if err := l.tokens(tokens); err != nil {
				return err
			}
			l.tokens = nil
		}
		body, err := meta.Encode(&metapb.Record{Body: &metapb.Record_State{State: piece}})
		if err != nil {
			return err
		}
		return appendOne(ctx, l.Log, body, p)
	})
}
