package txn

import (
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/server/replica"
)

// prober appends the BARRIERs that show whether the log accepts records. Writes share the BARRIER that is in flight in
// their partition: a broker gets one request at a time, so a second BARRIER would delay their COMMITs.
//
// A probe ends with Kafka's acknowledgement. Unlike replica.Appender.Barrier, it does not wait until the BARRIER is
// applied.
type prober struct {
	log      *commitlog.Log
	appender *replica.Appender

	mu      sync.Mutex
	waiting map[dsv.Partition][]func(error)
}

func newProber(log *commitlog.Log, appender *replica.Appender) *prober {
	return &prober{log: log, appender: appender, waiting: map[dsv.Partition][]func(error){}}
}

// probe calls done with the log's response to the BARRIER in flight, and appends one if there is none. If probe returns
// an error, done is not called. done must not block.
func (pr *prober) probe(p dsv.Partition, done func(error)) error {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if len(pr.waiting[p]) == 0 {
		if err := pr.appender.Append(p, meta.BarrierRecord(), func(_ int64, err error) { pr.complete(p, err) }); err != nil {
			return err
		}
	}
	pr.waiting[p] = append(pr.waiting[p], done)
	return nil
}

// probeEarly starts the probe that a write is about to need. It does nothing while CatchUpForWrite still has to run its own
// barrier, since the probe could fill the offset at which that barrier would detect lost log records.
func (pr *prober) probeEarly(p dsv.Partition) {
	if pr.appender.CaughtUpForWrite(p) && !pr.log.Healthy() {
		_ = pr.probe(p, func(error) {}) // After a failure the log is still not healthy, so the write probes again.
	}
}

func (pr *prober) complete(p dsv.Partition, err error) {
	pr.mu.Lock()
	waiting := pr.waiting[p]
	delete(pr.waiting, p)
	pr.mu.Unlock()
	for _, done := range waiting {
		done(err)
	}
}
