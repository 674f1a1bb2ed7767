package v1

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnIdleStreamRepeatsItsIDAfterEverySecondWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stream eventStream
		for i, round := range []struct {
			id            string
			hasData, sent bool
		}{
			{"0:1", false, true},
			{"0:1", false, false},
			{"0:1", false, true},
			{"0:1", true, true},
			{"0:2", false, true},
		} {
			var out strings.Builder
			stream.writeID(&out, round.id, round.hasData)
			if sent := out.String() == "id: "+round.id+"\n\n"; sent != round.sent {
				t.Errorf("round %d has sent %q", i, out.String())
			}
			time.Sleep(2 * time.Second)
		}
	})
}
