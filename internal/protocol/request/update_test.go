package request

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/format"
)

func TestReadToCompare(t *testing.T) {
	const always = 100
	silent := dsv.E(dsv.KindUnavailable, dsv.CodeNotEnoughShards, "too few nodes answered")
	for name, c := range map[string]struct {
		trims    bool
		noChecks bool          // the cluster is below format.UpdateCheck
		takes    time.Duration // each read
		bad      int           // so many reads fail, or without a failure meet an undecided destroy
		failure  error
		reads    int
		compared bool
		want     error
	}{
		"in time":                     {reads: 1, compared: true},
		"slow":                        {takes: time.Second, reads: 2, compared: true},
		"too slow for the request":    {takes: time.Hour, reads: 3, want: ErrTimeout},
		"failing for a moment":        {bad: 2, failure: errors.New("expired"), reads: 3, compared: true},
		"failing for good":            {bad: always, failure: silent, reads: 1 + maxRecompares},
		"failing under max_versions":  {trims: true, bad: always, failure: silent, reads: 1 + maxRecompares, want: silent},
		"denied":                      {bad: always, failure: auth.ErrDenied, reads: 1, want: auth.ErrDenied},
		"in doubt for a moment":       {bad: 2, reads: 3, compared: true},
		"in doubt for good":           {bad: always, reads: 1 + maxRecompares},
		"in doubt under max_versions": {trims: true, bad: always, reads: 1 + maxRecompares, want: errInDoubt},
		"no checks, failing":          {noChecks: true, bad: 2, failure: silent, reads: 3, compared: true},
		"no checks, undecided":        {noChecks: true, bad: always, reads: 1, compared: true},
		"no checks, max_versions":     {noChecks: true, trims: true, bad: always, reads: 1 + maxRecompares, want: errInDoubt},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			defer cancel()
			level := format.UpdateCheck.Since()
			if c.noChecks {
				level--
			}
			reads := 0
			found, err := ReadToCompare(ctx, level, func() bool { return c.trims }, func(ctx context.Context) (Observation, error) {
				reads++
				if !sleep.For(ctx, c.takes) {
					return Observation{}, ctx.Err()
				}
				if reads <= c.bad && c.failure != nil {
					return Observation{}, c.failure
				}
				return Observation{Compared: true, Same: new(Current), Undecided: reads <= c.bad, MayRemove: reads <= c.bad}, nil
			})
			if err != c.want || reads != c.reads || found.Compared != c.compared {
				t.Errorf("%s: got %+v, %v after %d reads, want %v after %d", name, found, err, reads, c.want, c.reads)
			}
		})
	}
}
