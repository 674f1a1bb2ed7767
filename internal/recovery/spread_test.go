package recovery

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// appendOnly is a Replica that can only append.
type appendOnly struct {
	Replica
	append func(dsv.Partition, *metapb.Record, func(int64, error)) error
}

func (a appendOnly) Append(p dsv.Partition, rec *metapb.Record, done func(int64, error)) error {
	return a.append(p, rec, done)
}

// A CONFIG grows with the partitions, and the log lets only 64 MiB wait. Here that is 800 records.
func TestManyPartitionsAreClosedInOneRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var waiting, taken atomic.Int64
		s := Source{Partitions: 1024, Replica: appendOnly{append: func(_ dsv.Partition, _ *metapb.Record, done func(int64, error)) error {
			if waiting.Load() >= 800 {
				return commitlog.ErrBusy
			}
			waiting.Add(1)
			time.AfterFunc(400*time.Millisecond, func() { waiting.Add(-1); done(taken.Add(1), nil) })
			return nil
		}}}
		if err := s.appendEverywhere(time.Minute, make([]*metapb.Record, 4)...); err != nil || taken.Load() != 4*1025 {
			t.Errorf("%d records: %v", taken.Load(), err)
		}
	})
}
