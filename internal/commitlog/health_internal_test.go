package commitlog

import (
	"testing"
	"testing/synctest"
	"time"
)

// A process that stood still does not blame the log for it: silence counts from
// when it goes on, and then as ever.
func TestOwnPauseIsNotUnresponsiveness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		l.health.init()
		l.health.setLeader(0, 1)
		run := func(d time.Duration) {
			for ; d > 0; d -= probeEvery {
				time.Sleep(probeEvery)
				l.health.noteRunning()
			}
		}
		run(unresponsiveAfter / 2)
		for range 8 {
			time.Sleep(3 * time.Second) // as after SIGSTOP: the probe does not look either
			if l.Unresponsive(0) {
				t.Fatal("silent before anything can have been read")
			}
			run(unresponsiveAfter / 2)
			if l.Unresponsive(0) {
				t.Fatal("silent half a second later")
			}
		}
		run(unresponsiveAfter)
		if !l.Unresponsive(0) {
			t.Error("a leader that goes on to say nothing is not silent")
		}
	})
}
