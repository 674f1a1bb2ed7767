package replica

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store/state"
)

// ErrLogUnresponsive refuses a request that needs the log while the log does not answer.
var ErrLogUnresponsive = &dsv.Error{
	Kind:       dsv.KindUnavailable,
	Code:       dsv.CodeLogUnavailable,
	Phase:      dsv.PhaseOrdering,
	Detail:     "the log does not answer; nothing took effect (`dsvctl status` says why)",
	RetryAfter: time.Second,
}

// LogError returns the error that a client gets when the log did not take a record because of err.
func LogError(err error) error {
	if e := dsv.AsError(err); e.Kind != dsv.KindInternal {
		return e
	}
	if errors.Is(err, commitlog.ErrTooLarge) {
		return &dsv.Error{
			Kind:   dsv.KindTooLarge,
			Code:   dsv.CodeTooLarge,
			Detail: "the request is too large for the log; split it",
			Err:    err,
		}
	}
	e := *ErrLogUnresponsive
	e.Err = err
	if errors.Is(err, commitlog.ErrDiverged) {
		e.Code = dsv.CodeLogDiverged
		e.Detail = "this node's copy of the data no longer matches the log; use another node"
		e.RetryAfter = 0
	}
	return &e
}

// Appender appends this node's records to the log, and runs its barriers.
type Appender struct {
	env        *env
	life       *Lifecycle
	partitions *Partitions
	health     *health.Monitor
	barriers   map[dsv.Partition]*barrierQueue // The map itself never changes.
}

func newAppender(e *env, life *Lifecycle, partitions *Partitions, monitor *health.Monitor) *Appender {
	a := &Appender{env: e, life: life, partitions: partitions, health: monitor, barriers: map[dsv.Partition]*barrierQueue{}}
	for _, p := range partitions.all {
		a.barriers[p.id] = new(barrierQueue)
	}
	return a
}

// Append encodes a record and hands it to the log. Unless Append fails or done is nil, done is called with the
// offset once the log has answered.
func (a *Appender) Append(p dsv.Partition, rec *metapb.Record, done func(int64, error)) error {
	if a.partitions.LogClosed(p) {
		return state.ErrLogClosed
	}
	body, err := meta.Encode(rec)
	if err != nil {
		return err
	}
	return a.env.log.Append(p, body, done)
}

// send appends a record and waits for its offset. A record that was sent may be in the log in spite of an error.
//
// If the record gets an offset that k other holders have applied already, the log has lost their records, and this node
// stops the partition.
func (a *Appender) send(ctx context.Context, p dsv.Partition, rec *metapb.Record) (offset int64, sent bool, err error) {
	applied := a.partitions.Applied(p)
	ahead := a.partitions.get(p).peersOffset.Load()
	var at int64
	done := make(chan error, 1)
	err = a.Append(p, rec, func(offset int64, err error) {
		at = offset
		done <- err
	})
	if err != nil {
		return 0, false, err
	}
	select {
	case err := <-done:
		taken := applied < at && at <= ahead && sameGeneration(at, ahead)
		if err == nil && taken {
			a.partitions.stopForPeers(a.partitions.get(p), stopLostElsewhere)
			return at, true, a.health.CanRead(p)
		}
		return at, true, err
	case <-ctx.Done():
		return 0, true, ctx.Err()
	}
}

// generationOf returns the generation of the log that an offset lies in.
func generationOf(offset int64) int64 { return offset / dsv.LogPlaces }

func sameGeneration(a, b int64) bool { return generationOf(a) == generationOf(b) }
