package commitlog_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/tests/kit/long"
)

// fiveRecords appends five records to partition 0, and returns them with the node that has read them.
func (w *world) fiveRecords() (*node, []commitlog.Record) {
	n := w.start()
	for i := range 5 {
		n.append(0, fmt.Sprint(i))
	}
	return n, n.waitCount(0, 5)
}

// startAfter starts a node that has got some records from elsewhere, and that takes a failed check for a loss.
func (w *world) startAfter(records []commitlog.Record) *node {
	w.t.Helper()
	n := w.open()
	for _, r := range records {
		if !n.Skip(r, func() bool { return true }) {
			w.t.Fatalf("offset %d was refused", r.Offset)
		}
	}
	if _, err := n.try(0, "early"); !errors.Is(err, commitlog.ErrUnresponsive) {
		w.t.Errorf("an append to a suspended partition gives %v", err)
	}
	n.read(nil)
	return n
}

func TestPollGoesOnAfterSkippedRecords(t *testing.T) {
	w := newWorld(t)
	writer, records := w.fiveRecords()
	for _, begin := range []int64{0, 2, 3} {
		if begin > 0 {
			if err := writer.Trim(ctx(t), 0, begin); err != nil {
				t.Fatal(err)
			}
		}
		n := w.startAfter(records[:3])
		if got := n.waitCount(0, 2); got[0].Offset != 3 {
			t.Errorf("in a log that begins at %d, it goes on at %d", begin, got[0].Offset)
		}
		eventually(t, "the partition takes appends", time.Minute, func() bool { return !n.Unresponsive(0) })
	}
}

// The record has the same offset, epoch and time as Kafka's, so only its body tells them apart.
func TestASkippedRecordThatKafkaLacksStopsThePartition(t *testing.T) {
	long.Only(t)
	w := newWorld(t)
	_, records := w.fiveRecords()
	records[2].Body = []byte("another")
	n := w.startAfter(records[:3])
	n.waitDiverged(0, "another record at offset 2")
	n.stands(w, 0, 3)
	if got := n.get(0); len(got) > 0 {
		t.Errorf("it has read on: %+v", got)
	}
}
