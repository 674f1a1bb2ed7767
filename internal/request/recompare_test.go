package request

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

func TestReadToCompare(t *testing.T) {
	lost := errors.New("too few shards")
	for name, c := range map[string]struct {
		trims   bool
		takes   time.Duration // each read
		doubts  int           // so many reads meet an undecided write
		failure error
		reads   int
		want    error
	}{
		"in time":                  {trims: true, reads: 1},
		"slow without a limit":     {takes: time.Second, reads: 1},
		"slow":                     {trims: true, takes: time.Second, reads: 2},
		"too slow for the request": {trims: true, takes: time.Hour, reads: 2, want: ErrTimeout},
		"a lost value":             {trims: true, failure: lost, reads: 1},
		"in doubt without a limit": {doubts: 2, reads: 1},
		"in doubt for a moment":    {trims: true, doubts: 2, reads: 3},
		"in doubt for good":        {trims: true, doubts: 100, reads: 1 + maxRecompares, want: errInDoubt},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			reads := 0
			err := ReadToCompare(ctx, func() bool { return c.trims }, func(ctx context.Context) (bool, error) {
				reads++
				if !sleep.For(ctx, c.takes) {
					return false, ctx.Err()
				}
				return reads <= c.doubts, c.failure
			})
			if err != c.want || reads != c.reads {
				t.Errorf("%s: got %v after %d reads, want %v after %d", name, err, reads, c.want, c.reads)
			}
		})
	}
}
