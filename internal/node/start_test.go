package node

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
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
			if f := s.evaluate(c.step, c.position); f.Kind != c.want {
				t.Errorf("minute %d: %v", i, f)
			}
			time.Sleep(stallTimeout)
		}
	})
}

func TestNodesOfARestoreAdviseTheRebuild(t *testing.T) {
	withBackup := adviseOnLog(recovery.ErrRestoredWithoutLog)
	withoutBackup := unusableTopics(errors.New("the topic is missing"), true)
	for _, cause := range []error{withBackup, withoutBackup} {
		f, ok := errors.AsType[*health.Finding](cause)
		if !ok || isStartStep(f.Kind) {
			t.Fatalf("%v counts as a step of the start", cause)
		}
		shown := new(health.Assessment).Update(time.Now(), []*health.Finding{f})
		if !strings.Contains(shown[0].Next, "log rebuild") {
			t.Errorf("%v: the next step is %q", cause, shown[0].Next)
		}
	}
}
