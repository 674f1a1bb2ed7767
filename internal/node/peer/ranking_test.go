package peer

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
)

func TestRanking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r ranking
		holders := []dsv.NodeID{"n1", "n2", "n3", "n4", "n5"}
		race := func(times int, took time.Duration) {
			for range times {
				r.record([]dsv.NodeID{"n1", "n4", "n5"}, took)
			}
		}
		expect := func(when string, need int, want time.Duration) {
			t.Helper()
			ranks := []int{0, 1, 2, 3, 4}
			hedge, ok := r.sort(ranks, holders, need)
			if hedge != want || ok != (want > 0) || ok != slices.Equal(ranks, []int{0, 3, 4, 1, 2}) {
				t.Errorf("%s: order %v, hedge %v, %v; want hedge %v", when, ranks, hedge, ok, want)
			}
		}
		race(racesPerRanking-1, time.Millisecond)
		expect("after few races", 3, 0)
		race(1, time.Millisecond)
		expect("after enough races", 3, minHedge)
		expect("with too few winners", 4, 0)
		race(1, time.Hour)
		expect("after a slow race", 3, maxHedge)
		r.discard()
		expect("after a late winner", 3, 0)
		race(racesPerRanking, 10*time.Millisecond)
		expect("after new races", 3, 30*time.Millisecond)
		time.Sleep(rankingPeriod)
		expect("after the period", 3, 0)
	})
}
