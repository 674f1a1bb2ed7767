package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// slowPartition takes pageTime for each of its pages.
type slowPartition struct {
	store.Txn
	pages int
}

const pageTime = 5 * time.Second

func (s *slowPartition) Scan(prefix []byte, _ store.Page) ([]store.Row, bool, error) {
	time.Sleep(pageTime)
	s.pages--
	return []store.Row{{Key: prefix, Value: make([]byte, 64<<10)}}, s.pages > 0, nil
}

func TestALargePartitionIsSummedBeforeItLooksStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const work = 3 * time.Minute
		const pages = int(work / pageTime)
		began := time.Now()
		sums, err := new(checkpointer).sum(t.Context(), &slowPartition{pages: pages}, 0)
		if err != nil || len(sums) != pages {
			t.Fatalf("%d sums: %v", len(sums), err)
		}
		if took := time.Since(began); took <= work || took >= checkpointStallTimeout {
			t.Errorf("%v of work took %v with its rests", work, took)
		}
	})
}

func TestNoMarkVoidsTheOwnWork(t *testing.T) {
	c := &checkpointer{progress: make([]checkpointProgress, 1)}
	c.progress[0].busy.Store(true)
	if c.markDue(new(partitionState), &metapb.CheckpointRow{Due: true}, true) {
		t.Error("a node asks for a checkpoint while it works on one")
	}
}
