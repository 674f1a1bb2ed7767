package commitlog

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// What may follow offset 4 of epoch 2, and what stops the partition.
func TestAdmit(t *testing.T) {
	appended := kgo.NewRecordAttrs(kgo.RecordAttrsOpts{TimestampType: 1})
	for say, r := range map[string]kgo.Record{
		"":                     {Offset: 5, LeaderEpoch: 2, Attrs: appended},
		"a gap":                {Offset: 6, LeaderEpoch: 2, Attrs: appended},
		"a regression: offset": {Offset: 4, LeaderEpoch: 2, Attrs: appended},
		"leader epoch 1":       {Offset: 5, LeaderEpoch: 1, Attrs: appended},
		"no append time":       {Offset: 5, LeaderEpoch: 2},
	} {
		at := &partitionReader{next: 5, epoch: 2, failed: time.Now()}
		got := at.admit(&r)
		if (say == "") != (got == "") || !strings.Contains(got, say) {
			t.Errorf("%+v: %q, want %q", r, got, say)
		}
		if moved := at.next == 6 && at.failed.IsZero(); moved != (say == "") {
			t.Errorf("%q: stands at %+v", say, at)
		}
	}
}

// Loss stops at once; what may pass, only when it does not.
func TestFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			err     error
			at      time.Duration
			stopped bool
		}{
			{&kgo.ErrDataLoss{}, 0, true},
			{kerr.OffsetOutOfRange, 0, true},
			{kerr.UnknownTopicID, 0, false},
			{kerr.UnknownTopicID, maxFailing, false}, // watchTopics checks that
			{kerr.UnknownServerError, maxFailing, true},
			{errors.New("crc"), maxFailing / 2, false},
			{errors.New("crc"), maxFailing, true},
			{kerr.TopicAuthorizationFailed, time.Hour, false},
			{kerr.SaslAuthenticationFailed, time.Hour, false},
		} {
			at := &partitionReader{next: 5}
			noFetch := c.err == kerr.SaslAuthenticationFailed
			first := at.fail(c.err, noFetch)
			for range c.at / time.Second {
				time.Sleep(time.Second)
				first = at.fail(c.err, noFetch)
			}
			if (first != "") != c.stopped {
				t.Errorf("%v after %v: %q", c.err, c.at, first)
			}
		}
	})
}

// The time in which a broker is away, or refuses this node, does not count as time in which a partition fails.
func TestFailAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, outage := range []error{new(kgo.ErrFirstReadEOF), kerr.TopicAuthorizationFailed} {
			at := &partitionReader{next: 5}
			at.fail(errors.New("crc"), false)
			time.Sleep(time.Hour)
			at.fail(outage, false)
			if why := at.fail(errors.New("crc"), false); why != "" {
				t.Errorf("after %T: %s", outage, why)
			}
		}
	})
}
