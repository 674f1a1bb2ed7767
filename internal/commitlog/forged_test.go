package commitlog_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Whoever may write to Kafka can fence any producer id with one record, also ids that are not given out yet.
func TestRecordsHaveNoProducerID(t *testing.T) {
	w := newWorld(t)
	w.start().append(0, "x")
	if r := w.raw(kgo.ConsumeTopics(w.cfg.Cluster + ".log")).PollFetches(ctx(t)).Records()[0]; r.ProducerID >= 0 {
		t.Errorf("producer %d", r.ProducerID)
	}
}
