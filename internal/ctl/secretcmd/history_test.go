package secretcmd

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func TestDrawTimeline(t *testing.T) {
	at := func(minute int64) dsv.Time { return dsv.TimeOf((1800000000 + 60*minute) * dsv.MicrosPerSecond) }
	var got strings.Builder
	drawTimeline(&got, dsv.History{Versions: []dsv.Version{
		{Version: 1, Intervals: []dsv.Interval{{From: at(0), To: at(0)}}},
		{Version: 2, Intervals: []dsv.Interval{{From: at(15), To: at(30)}, {From: at(45)}}},
	}}, at(60).Time)
	bars := "1\t█" + strings.Repeat("·", 59) + "\n2\t" + strings.Repeat("·", 15) + strings.Repeat("█", 16) + strings.Repeat("·", 14) + strings.Repeat("█", 15) + "\n"
	if !strings.HasSuffix(got.String(), "now\n"+bars) {
		t.Error(got.String())
	}
}
