package recovery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

const (
	// kafkaTimeout bounds an answer of Kafka, including the logins at its brokers, each of which takes seven round
	// trips. A batch that cannot be read is reported within twice this time.
	kafkaTimeout = 30 * time.Second
	// checkTopicsEvery is how often Read checks that its topics still exist while no records come.
	checkTopicsEvery = 5 * time.Second
)

var errStalled = errors.New("no more records come from the log")

// ErrUnreadable means that a partition has lost records while it was read.
var ErrUnreadable = errors.New("cannot be read")

// Read starts l at its oldest records, and calls each with every record until each is done or fails. Read fails if no
// record has come within timeout. The message of a record that cannot be decoded is nil.
func Read(
	ctx context.Context, l *commitlog.Log, timeout time.Duration,
	each func(commitlog.Record, *metapb.Record) (done bool, err error),
) error {
	if err := l.Start(l.FromOldest()); err != nil {
		return err
	}
	lastRecord := time.Now()
	for time.Since(lastRecord) < timeout {
		pollCtx, cancel := context.WithTimeout(ctx, checkTopicsEvery)
		batch, err := l.Poll(pollCtx)
		cancel()
		gone := l.GoneTopics()
		switch {
		case gone != "":
			return fmt.Errorf("the log is gone: %s was deleted or recreated while it was read", gone)
		case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
			continue
		case err != nil:
			return err
		case len(batch.Diverged) > 0:
			first := batch.Diverged[0]
			return fmt.Errorf("partition %d of the log %w: %s", first.Partition, ErrUnreadable, first.Reason)
		}
		for _, rec := range batch.Records {
			done, err := each(rec, meta.Decode(rec.Body))
			if done || err != nil {
				return err
			}
			lastRecord = time.Now()
		}
	}
	return errStalled
}

// Append appends a record of the operator's tool to some partitions in parallel, and returns when all have it.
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

// appendOne appends body to p, and waits for the acknowledgement. While the log does not answer it retries, until ctx
// ends.
func appendOne(ctx context.Context, l *commitlog.Log, body []byte, p dsv.Partition) error {
	ack := make(chan error, 1)
	for {
		err := l.Append(p, body, func(_ int64, err error) { ack <- err })
		if err == nil {
			break
		}
		if !errors.Is(err, commitlog.ErrUnresponsive) || !sleep.For(ctx, 100*time.Millisecond) {
			return err
		}
	}
	select {
	case err := <-ack:
		return err
	case <-ctx.Done():
		return fmt.Errorf("partition %d did not acknowledge: %w", p, ctx.Err())
	}
}
