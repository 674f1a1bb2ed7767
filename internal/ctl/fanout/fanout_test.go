package fanout

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv"
)

func TestWritesTakeTheRoomOfFullBatchesAndStopAtAFailure(t *testing.T) {
	for _, c := range []struct{ ops, bytes, want int }{
		{2, 100, smallWrites},
		{dsv.MaxBatchOps / 2, 100, 2 * Batches},
		{2, dsv.MaxBatchBytes, Batches},
		{3 * dsv.MaxBatchOps, 9 * dsv.MaxBatchBytes, Batches},
	} {
		synctest.Test(t, func(t *testing.T) {
			var begun atomic.Int64
			failure := errors.New("refused")
			fail := make(chan struct{})
			go func() {
				synctest.Wait()
				close(fail)
			}()
			err := Writes(t.Context(), 100, func(int) (int, int) { return c.ops, c.bytes }, func(context.Context, int) error {
				begun.Add(1)
				<-fail
				return failure
			})
			if err != failure || begun.Load() != int64(c.want) {
				t.Errorf("%+v: %d have begun: %v", c, begun.Load(), err)
			}
		})
	}
}
