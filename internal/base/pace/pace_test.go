package pace

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyLastingSlownessCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		run := func(rounds, together int, takes time.Duration) {
			for range rounds {
				began := time.Now()
				time.Sleep(takes)
				for range together {
					m.Done(began)
				}
			}
		}
		expect := func(slow bool, after string) {
			t.Helper()
			if m.Slow() != slow {
				t.Errorf("after %s, Slow is %v", after, !slow)
			}
		}
		run(1, 50, time.Minute)
		expect(false, "one pause that many operations shared")
		run(2, 1, time.Second)
		expect(true, "three slow rounds")
		run(1, 1, time.Millisecond)
		expect(false, "a quick operation")
		run(3, 1, time.Second)
		time.Sleep(memory)
		expect(false, "a quiet time")
		run(1, 1, time.Second)
		expect(false, "one slow operation much later")
	})
}
