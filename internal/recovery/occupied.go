package recovery

import (
	"context"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// OccupiedTopics returns the topics of all generations that were begun under another log key than cfg.Key. A restored
// cluster has the name of its original and a new log key, so these are the topics of the original or of another
// restore. It writes nothing.
func OccupiedTopics(ctx context.Context, cfg commitlog.Config) (topics []string, _ error) {
	kafkaCtx, cancel := context.WithTimeout(ctx, kafkaTimeout)
	defer cancel()
	cfg.Generation = -1 // The first generation counts too.
	generations, err := commitlog.Generations(kafkaCtx, cfg)
	if err != nil {
		return nil, err
	}
	for _, cfg.Generation = range generations {
		other, err := HasOtherKey(ctx, cfg)
		if err != nil && !lacksTopic(err) && !isUnused(err) {
			return nil, err
		}
		if other {
			topics = append(topics, cfg.Topics()...)
		}
	}
	return topics, nil
}

// HasOtherKey reports whether the control topic begins with a record that cfg.Key does not decrypt.
func HasOtherKey(ctx context.Context, cfg commitlog.Config) (other bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 2*kafkaTimeout)
	defer cancel()
	l, err := commitlog.Open(ctx, cfg)
	if err != nil {
		return false, err
	}
	defer func() { _ = l.Close() }()
	spans, err := l.AwaitSpans(ctx, commitlog.Control)
	if err != nil || spans[0].End == spans[0].Begin {
		return false, err
	}
	err = Read(ctx, l, kafkaTimeout, func(rec commitlog.Record, _ *metapb.Record) (bool, error) {
		other = rec.Body == nil
		return rec.Partition == commitlog.Control, nil
	})
	return other, err
}
