package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/protocol/wire"
)

// One wrong clock, be it this node's or another's, does not decide whether the log is ahead.
func TestMostClocksCount(t *testing.T) {
	const day = 24 * time.Hour
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			others []time.Duration // how far each is ahead of this node
			want   time.Duration
		}{
			"this node is alone":   {nil, 0},
			"this node is behind":  {[]time.Duration{day, day, day, day}, day},
			"this node is ahead":   {[]time.Duration{-day, -day, -day, -day}, -day},
			"another is behind":    {[]time.Duration{-day, 0, 0, 0}, 0},
			"another is ahead":     {[]time.Duration{day, 0, 0, 0}, 0},
			"one of two is behind": {[]time.Duration{-day}, 0},
			"answers were slow":    {[]time.Duration{-2 * time.Second, -2 * time.Second}, 0},
		} {
			reports := []*wire.Info{{}, {}} // These have not told their clocks.
			for _, lead := range c.others {
				reports = append(reports, &wire.Info{Clock: time.Now().Add(lead).Unix()})
			}
			if got := peerClockLead(reports); got != c.want {
				t.Errorf("%s: %v, want %v", name, got, c.want)
			}
		}
	})
}
