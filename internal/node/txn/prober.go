package txn

import (
	"context"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
)

// prober appends the BARRIERs that show whether the log accepts records. A write waits for that before it is staged,
// since from then on reads of its secrets need the log, even if the write is refused.
//
// Writes share the BARRIER that is in flight in their partition: a broker gets one request at a time, so a second
// BARRIER would delay their COMMITs. A probe ends with Kafka's acknowledgement. Unlike replica.Appender.Barrier, it does
// not wait until the BARRIER is applied.
type prober struct {
	log       *commitlog.Log
	appender  *replica.Appender
	lifecycle *replica.Lifecycle

	mu       sync.Mutex
	inFlight map[dsv.Partition]*probe
}

// probe is one BARRIER.
type probe struct {
	partition dsv.Partition
	done      chan struct{} // is closed when err is set
	err       error
}

func newProber(cfg Config) *prober {
	return &prober{log: cfg.Log, appender: cfg.Appender, lifecycle: cfg.Lifecycle, inFlight: map[dsv.Partition]*probe{}}
}

// inDoubt reports whether a write to a partition needs a probe. Under a steady load of writes, none does.
func (pr *prober) inDoubt(p dsv.Partition) bool { return !pr.log.Healthy() || pr.log.InDoubt(p) }

// await returns nil once each of the partitions is known to accept records.
func (pr *prober) await(ctx context.Context, partitions ...dsv.Partition) error {
	var probes []*probe
	for _, p := range partitions {
		if !pr.inDoubt(p) {
			continue
		}
		started, err := pr.start(p)
		if err != nil {
			return replica.LogError(err)
		}
		probes = append(probes, started)
	}
	for _, started := range probes {
		if err := pr.awaitAnswer(ctx, started); err != nil {
			return err
		}
	}
	return nil
}

func (pr *prober) awaitAnswer(ctx context.Context, started *probe) error {
	for logCheck := time.Tick(logCheckInterval); ; {
		select {
		case <-started.done:
			if started.err != nil {
				return replica.LogError(started.err)
			}
			return nil
		case <-logCheck:
			if pr.log.Unresponsive(started.partition) || pr.log.Blocked(started.partition) {
				return replica.ErrLogUnresponsive
			}
		case <-ctx.Done():
			return replica.ErrLogUnresponsive
		case <-pr.lifecycle.Stopped():
			return errStopped
		}
	}
}

// start returns the probe that is in flight in a partition, and appends a BARRIER if there is none.
func (pr *prober) start(p dsv.Partition) (*probe, error) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if pr.inFlight[p] == nil {
		started := &probe{partition: p, done: make(chan struct{})}
		if err := pr.appender.Append(p, meta.BarrierRecord(), func(_ int64, err error) { pr.complete(started, err) }); err != nil {
			return nil, err
		}
		pr.inFlight[p] = started
	}
	return pr.inFlight[p], nil
}

// startEarly starts the probe that a write is about to need. It does nothing while CatchUpForWrite still has to run its own
// barrier, since the probe could fill the offset at which that barrier would detect lost log records.
func (pr *prober) startEarly(p dsv.Partition) {
	if pr.appender.CaughtUpForWrite(p) && pr.inDoubt(p) {
		_, _ = pr.start(p) // After a failure the log is still in doubt, so the write probes again.
	}
}

func (pr *prober) complete(started *probe, err error) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	delete(pr.inFlight, started.partition)
	started.err = err
	close(started.done)
}
