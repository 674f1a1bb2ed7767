package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// The backoff between two rounds over the endpoints doubles within these bounds. Jitter adds up to as much again.
const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = time.Second

	// failoverRetryInterval replaces the backoff while the log is unavailable. That is no sign of overload, and usually
	// ends within seconds.
	failoverRetryInterval = 300 * time.Millisecond
)

// do sends q with the current token. If a node refuses that token and the token file or a new login has
// another one, do sends q again with the new token.
func (c *Client) do(ctx context.Context, q *call) (*response, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout+q.extraTime)
	defer cancel()
	if err := c.checkBeforeNamespace(q); err != nil {
		return nil, err
	}
	if err := c.checkBeforeValue(ctx, q); err != nil {
		return nil, err
	}
	token, err := c.token.get(ctx)
	if err != nil {
		return nil, err
	}
	a, err := c.doAs(ctx, q, token)
	if err == nil {
		c.token.noteAccepted(token)
	}
	if dsv.KindOf(err) != dsv.KindUnauthenticated { // After a try that may have taken effect, the kind is never this one.
		return a, err
	}
	next, unusable := c.token.replace(ctx, token)
	if unusable != nil && c.cfg.Login != nil { // The login's error is more useful than the refusal of the old token.
		return nil, unusable
	}
	if unusable != nil {
		refusal := dsv.AsError(err)
		refusal.Detail += "; " + unusable.Error()
		return nil, refusal
	}
	if next == token || c.cfg.Once {
		return nil, err
	}
	q.header = q.header.Clone() // the transport may still hold the first request
	if a, err = c.doAs(ctx, q, next); err == nil {
		c.token.noteAccepted(next)
	}
	return a, err
}

// doAs sends q to the preferred endpoint and, if that is safe, to the others, in rounds until one answers or the time
// is over. All tries use the same token, because an idempotency key is scoped to one token.
func (c *Client) doAs(ctx context.Context, q *call, token string) (*response, error) {
	if c.EndToEnd() {
		return c.doAtHolders(ctx, q, token)
	}
	if token != "" {
		q.header.Set("Authorization", "Bearer "+token)
	}
	q.header.Set("User-Agent", c.userAgent())
	if ns, ok := ambiguousNamespace(q.url); ok {
		q.header.Set("X-DSV-Namespace", ns.String())
	}
	failed := failures{refusalsNotStored: q.refusalsNotStored}
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		begin := time.Now()
		a, more := c.round(ctx, q, &failed)
		if a != nil {
			return a, nil
		}
		if !more || c.cfg.Once || q.singleRound {
			return nil, failed.err()
		}
		if c.cfg.Waiting != nil {
			c.cfg.Waiting(failed.err())
		}
		need := time.Since(begin)
		switch {
		case q.read:
			need = 0
		case failed.unknown != nil:
			need = failed.slowest
		}
		if !sleepBeforeRetry(ctx, failed.wait(backoff), need) {
			return nil, failed.err()
		}
	}
}

func (c *Client) userAgent() string { return cmp.Or(c.cfg.UserAgent, "dsv-client") }

// round sends q to each endpoint once, until one answers. more reports whether another round is safe and may help.
func (c *Client) round(ctx context.Context, q *call, failed *failures) (_ *response, more bool) {
	first := c.preferred.Load()
	end, _ := ctx.Deadline()
	failed.slowest = 0
	failed.retryAfter = 0
	for result := range c.tries(ctx, q, first) {
		index, err := result.index, result.err
		if err == nil {
			if index != first {
				c.preferred.Store(index)
			}
			return result.response, false
		}
		if result.resent && !q.read && (failed.unknown == nil || failed.hasOperation()) {
			failed.add(unreachableError(q, c.endpoints[index], true, io.ErrUnexpectedEOF), true)
		}
		retryable := c.safeToRetry(q, err)
		failed.add(err, retryable)
		if err.Code == CodeUnreachable && !slices.Contains(failed.silent, c.endpoints[index]) {
			failed.silent = append(failed.silent, c.endpoints[index])
		}
		if ctx.Err() != nil || !retryable {
			return nil, false
		}
		if err.Code != CodeUnreachable {
			failed.slowest = max(failed.slowest, result.took)
		}
		if failed.hasOperation() && time.Until(end) < failed.slowest { // A try that is cut off would lose the operation's id.
			return nil, false
		}
		more = more || !isPermanent(err)
	}
	return nil, more
}

// sleepBeforeRetry waits for d, or less if time is short: at most half of what remains after a try that takes as long
// as need. It reports whether there is time for that try, since a write that is cut off may have taken effect.
func sleepBeforeRetry(ctx context.Context, d, need time.Duration) bool {
	end, _ := ctx.Deadline()
	d = min(d, (time.Until(end)-need)/2)
	return d >= minBackoff/2 && sleep.For(ctx, d)
}

// failures collects the errors of the tries of one call.
type failures struct {
	refusalsNotStored bool // as in call

	last        *dsv.Error
	answered    *dsv.Error // the last error that a node or a proxy responded with
	certificate *dsv.Error // the last certificate error, which is more useful than that of a node that is down
	unknown     *dsv.Error // the last error of a write that may have taken effect
	silent      []string   // the endpoints that gave no answer

	slowest    time.Duration // the longest wait for an answer in the newest round
	retryAfter time.Duration // the longest Retry-After in the newest round
}

// wait returns the time until the next round. It is random, so that clients which have failed together do not return
// together.
func (f *failures) wait(backoff time.Duration) time.Duration {
	least := max(backoff, f.retryAfter)
	if f.answered != nil && f.answered.Code == dsv.CodeLogUnavailable {
		least = failoverRetryInterval
	}
	return least + rand.N(least)
}

// hasOperation reports whether only one try may have taken effect, and its id is known.
func (f *failures) hasOperation() bool { return f.unknown != nil && f.unknown.Operation != "" }

// dropOperation removes the operation id from err, because it identifies only one of several tries.
func dropOperation(err *dsv.Error) {
	err.Operation = ""
	err.Detail = "it is not known whether the write took effect, in this attempt or another one"
}

func (f *failures) add(err *dsv.Error, retryable bool) {
	if f.unknown != nil && err.Operation != "" && err.Kind == dsv.KindUnknownOutcome {
		dropOperation(err)
	}
	if f.hasOperation() && err.Kind == dsv.KindInternal {
		dropOperation(f.unknown)
	}
	// These refusals say nothing about the outcome of an earlier try.
	onlyThisTry := f.unknown != nil && (f.refusalsNotStored || slices.Contains([]dsv.Kind{dsv.KindDiskFull, dsv.KindUnauthenticated, dsv.KindDenied, dsv.KindInvalid, dsv.KindTooLarge}, err.Kind))
	if !retryable && !onlyThisTry && err.Code != CodeUnreachable && err.Kind != dsv.KindInternal {
		*f = failures{} // A node has given the final outcome, so the earlier errors no longer matter.
	}
	if _, refused := errors.AsType[*tls.CertificateVerificationError](err); refused {
		f.certificate = err
	}
	f.last = err
	f.retryAfter = max(f.retryAfter, err.RetryAfter)
	if err.Code != CodeUnreachable && (f.answered == nil || saysMore(err, f.answered)) {
		f.answered = err
	}
	if err.Kind == dsv.KindUnknownOutcome {
		f.unknown = err
	}
}

// saysMore reports whether the response to a later try should replace an earlier one. "Sealed" is about one node alone.
// While the log is unavailable, the first try has got furthest, and only its error says whether it blocks reads.
func saysMore(later, earlier *dsv.Error) bool {
	sameOutage := later.Code == dsv.CodeLogUnavailable && earlier.Code == dsv.CodeLogUnavailable
	return later.Code != dsv.CodeSealed && !sameOutage
}

// err picks the error for the caller. An unknown outcome of a write comes first. Next comes an error that was sent in a
// response, because it is more useful than a timeout.
func (f *failures) err() error {
	if f.unknown != nil && f.answered != nil && f.unknown != f.answered {
		e, cause := *f.unknown, *f.answered
		cause.Op, cause.Path = "", ""
		e.Detail += "; another try was answered"
		e.Err = &cause
		return &e
	}
	if e := cmp.Or(f.unknown, f.answered, f.certificate); e != nil {
		return e
	}
	e := *f.last
	if len(f.silent) > 1 {
		e.Detail = fmt.Sprintf("none of %d nodes answers (%s); the last try: %s", len(f.silent), strings.Join(f.silent, ", "), e.Detail)
	}
	return &e
}

// safeToRetry reports whether q may be sent again after err.
func (c *Client) safeToRetry(q *call, err *dsv.Error) bool {
	if err.Code == CodeUnreachable {
		return q.isIdempotent() || err.Kind == dsv.KindUnavailable
	}
	var a *Answered
	if !errors.As(err, &a) {
		return false
	}
	if !a.fromNode { // A proxy's error does not promise that the request had no effect.
		return q.isIdempotent() && slices.Contains([]int{429, 500, 502, 503, 504}, a.Status)
	}
	if err.Kind == dsv.KindUnknownOutcome {
		return !q.read && q.isIdempotent() && !c.cfg.Once
	}
	return err.Kind == dsv.KindUnavailable || err.Kind == dsv.KindTooMany
}

// isPermanent reports whether err is a fault of an endpoint that will not go away by waiting.
func isPermanent(err error) bool {
	_, refused := errors.AsType[*tls.CertificateVerificationError](err)
	name, ok := errors.AsType[*net.DNSError](err)
	return refused || ok && name.IsNotFound || errors.Is(err, http.ErrSchemeMismatch)
}
