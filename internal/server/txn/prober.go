package txn

import (
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/server/replica"
)

// prober appends the TICKs that show whether the log takes records. Writes share the TICK that is under way in their
// partition: a broker gets one request at a time, so a second TICK would hold up their COMMITs.
type prober struct {
	log      *commitlog.Log
	appender *replica.Appender

	mu      sync.Mutex
	waiting map[dsv.Partition][]func(error)
}

func newProber(log *commitlog.Log, appender *replica.Appender) *prober {
	return &prober{log: log, appender: appender, waiting: map[dsv.Partition][]func(error){}}
}

// ask has done called with the log's next answer to a TICK, unless it returns an error. done must not block.
func (pr *prober) ask(p dsv.Partition, done func(error)) error {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if len(pr.waiting[p]) == 0 {
		if err := pr.appender.Append(p, meta.TickRecord(), func(_ int64, err error) { pr.answer(p, err) }); err != nil {
			return err
		}
	}
	pr.waiting[p] = append(pr.waiting[p], done)
	return nil
}

// askEarly starts the TICK that a write is about to need. It appends none while SyncClock has a barrier to run, since
// the TICK could fill the offset at which that barrier would find a loss.
func (pr *prober) askEarly(p dsv.Partition) {
	if pr.appender.ClockSynced(p) && !pr.log.Good() {
		_ = pr.ask(p, func(error) {}) // After a failure the log is still not good, so the write asks again.
	}
}

func (pr *prober) answer(p dsv.Partition, err error) {
	pr.mu.Lock()
	waiting := pr.waiting[p]
	delete(pr.waiting, p)
	pr.mu.Unlock()
	for _, done := range waiting {
		done(err)
	}
}
