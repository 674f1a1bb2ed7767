package doctor

import (
	"context"
	"net/http"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// warnSkew is the difference of two clocks from which the doctor warns. It fails where a status warns.
const warnSkew = 2 * time.Second

// leastSkew returns by how much another clock is certainly ahead; behind is negative. This machine asked at sent, and
// had the answer at received. In between, the other clock showed first and then last.
func leastSkew(sent, first, last, received time.Time) time.Duration {
	if first.Before(sent) {
		return first.Sub(sent)
	}
	return max(last.Sub(received), 0)
}

// evaluateSkew evaluates a machine's clock, which is skew ahead of that of other.
func evaluateSkew(skew time.Duration, other string) Result {
	if skew.Abs() < warnSkew {
		return Clock.ok("agrees with %s", other)
	}
	direction := "ahead of"
	if skew < 0 {
		direction = "behind"
	}
	result := Clock.warn("the clock is %s %s that of %s", skew.Abs().Round(time.Second), direction, other).as(health.ClockSkew)
	if skew.Abs() >= health.MaxClockSkew {
		result.State = Failed
	}
	return result
}

// checkClocks compares this machine's clock with the Date headers of the nodes that answer, and reports the worst.
func (n *node) checkClocks(ctx context.Context) []Result {
	trust, err := identity.HTTPClientTLS(n.cfg.APIIdentity.CA)
	if err != nil {
		return []Result{Files.fail("%v", err)}
	}
	transport := &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}
	others := n.others()
	skews := make([]time.Duration, len(others))
	errs := make([]error, len(others))
	lists.Parallel(others, func(i int, m config.Member) { skews[i], errs[i] = queryClock(ctx, transport, m.API) })
	worst := -1
	for i := range others {
		if errs[i] == nil && (worst < 0 || skews[i].Abs() > skews[worst].Abs()) {
			worst = i
		}
	}
	switch {
	case worst < 0:
		return nil
	case skews[worst].Abs() < warnSkew:
		return []Result{Clock.ok("agrees with the nodes that answer")}
	}
	return []Result{evaluateSkew(-skews[worst], "node "+string(others[worst].ID))}
}

// queryClock returns the leastSkew of a node.
func queryClock(ctx context.Context, transport http.RoundTripper, api string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, machine.ProbeTime)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+api+"/livez", nil)
	if err != nil {
		return 0, err
	}
	sent := time.Now().Truncate(time.Second) // The header has whole seconds.
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	date, err := http.ParseTime(resp.Header.Get("Date"))
	return leastSkew(sent, date, date, time.Now()), err
}
