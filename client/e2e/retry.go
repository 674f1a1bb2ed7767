package e2e

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// The backoff between two tries triples within these bounds.
const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = time.Second
)

// withJitter returns a random time from d to twice that, so that clients which have failed together do not return
// together.
func withJitter(d time.Duration) time.Duration { return d + rand.N(d) }

// errRetryNow requests another try without a backoff, since the last one has made progress.
var errRetryNow = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady,
	"the nodes did not agree in time, because the secrets keep changing or some nodes lag. Try again, or run dsvctl status")

// maxImmediateRetries is how many tries of one call may be followed by a retry without a backoff.
const maxImmediateRetries = 8

// retry calls try with the active CONFIG until it succeeds, fails for good, or the time is over. try must return
// KindUnavailable or KindTooMany only if it has had no effect.
func (s *session) retry(ctx context.Context, try func(*cluster) error) error {
	var last error
	backoff := minBackoff
	for n := 1; ; n++ {
		retryNow, err := s.tryOnce(ctx, try)
		switch {
		case !isTransient(err):
			return err
		case ctx.Err() != nil:
			return cmp.Or(last, err) // The error of a try that was cut off is less useful.
		}
		last = err
		if retryNow && n <= maxImmediateRetries {
			continue
		}
		if s.cfg.Once {
			return err
		}
		if s.cfg.Waiting != nil {
			s.cfg.Waiting(err)
		}
		wait := withJitter(backoff)
		if dsv.KindOf(err) == dsv.KindTooMany {
			wait = withJitter(max(backoff, dsv.AsError(err).RetryAfter))
		}
		if deadline, _ := ctx.Deadline(); time.Until(deadline) < wait+backoff || !sleep.For(ctx, wait) {
			return err
		}
		backoff = min(3*backoff, maxBackoff)
	}
}

// tryOnce calls try once. It fetches the active CONFIG before the first try, and again after a transient failure
// other than overload. retryNow reports whether the next try needs no backoff.
func (s *session) tryOnce(ctx context.Context, try func(*cluster) error) (retryNow bool, err error) {
	c := s.active.Load()
	if c == nil {
		if c, err = s.refresh(ctx, nil); err != nil {
			return false, err
		}
	}
	err = try(c)
	if err == errRetryNow || !isTransient(err) || dsv.KindOf(err) == dsv.KindTooMany || ctx.Err() != nil {
		return err == errRetryNow, err
	}
	now, unconfirmed := s.refresh(ctx, c)
	if dsv.CodeOf(unconfirmed) == client.CodeFingerprint {
		return false, unconfirmed
	}
	return unconfirmed == nil && now.id != c.id, err
}

// isTransient reports whether another try may succeed.
func isTransient(err error) bool {
	kind := dsv.KindOf(err)
	return kind == dsv.KindTooMany || kind == dsv.KindUnavailable && dsv.CodeOf(err) != client.CodeFingerprint
}
