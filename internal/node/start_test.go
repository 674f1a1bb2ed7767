package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/health"
)

func TestOnlyAStalledStartGetsAdvice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s startProgress
		for i, c := range []struct {
			step     string
			position int64
			want     *health.Kind
		}{
			{"1 of 12", 0, health.Starting},
			{"2 of 12", 0, health.Starting},
			{"2 of 12", 500, health.Starting},
			{"2 of 12", 500, health.StartStalled},
			{"1 of 12", 500, health.StartStalled},
			{"3 of 12", 500, health.Starting},
		} {
			if f := s.judge(c.step, c.position); f.Kind != c.want {
				t.Errorf("minute %d: %v", i, f)
			}
			time.Sleep(stallAfter)
		}
	})
}
