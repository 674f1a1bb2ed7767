package client

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// slowDownloads lets each call take four seconds after the first byte of its response.
type slowDownloads struct{ *timedCluster }

func (c slowDownloads) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := c.timedCluster.RoundTrip(r)
	if strings.HasPrefix(r.URL.Path, "/v1/") && !sleep.For(r.Context(), 4*time.Second) {
		return nil, context.Cause(r.Context())
	}
	return response, err
}

func TestASlowDownloadIsNotStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cluster := timedClient(t, Config{}, working, working)
		c.cfg.HTTPClient.Transport = slowDownloads{cluster}
		if _, err := timedCall(t, c, "get"); err != nil || cluster.calls.Load() != 1 {
			t.Errorf("%d calls: %v", cluster.calls.Load(), err)
		}
	})
}

func TestTheFailureOfAnOlderTryStartsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failing := timedNode{probe: never, call: time.Second, status: 503}
		slow := timedNode{probe: ms, call: 2 * time.Second}
		c, cluster := timedClient(t, Config{}, failing, slow, working)
		if _, err := timedCall(t, c, "large"); err != nil || cluster.calls.Load() != 2 {
			t.Errorf("%d calls: %v", cluster.calls.Load(), err)
		}
	})
}
