package e2e_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
)

func TestIdenticalUpdatesAtOnceMakeOneVersion(t *testing.T) {
	c := endToEnd(t)
	p := in(fresh("safe"), "K")
	for i, value := range []string{"first", "other", strings.Repeat("long", 100)} {
		var wg sync.WaitGroup
		for j := range 6 {
			o := &client.WriteOptions{IdempotencyKey: []string{"", fmt.Sprint(i, "-", j)}[j%2]}
			wg.Go(func() {
				if w, err := c.Put(t.Context(), p, text(value), o); err != nil || w.Version != uint64(i+1) {
					t.Errorf("value %d: %+v, %v", i+1, w, err)
				}
			})
		}
		wg.Wait()
	}
}

func TestAnIdenticalBatchRenewsItsVersions(t *testing.T) {
	c, ns := endToEnd(t), fresh("safe")
	kept, changed := in(ns, "KEPT"), in(ns, "CHANGED")
	for i, value := range []string{"first", "other", strings.Repeat("long", 100)} {
		var wg sync.WaitGroup
		for j := range 3 {
			expires := dsv.TimeOf(time.Date(2090+i, 1, 1+j, 0, 0, 0, 0, time.UTC).UnixMicro())
			wg.Go(func() {
				got, err := c.Batch(t.Context(), kept.NS, []dsv.Op{
					{Kind: dsv.OpPut, Key: kept.Key, Value: text("same"), Expires: expires},
					{Kind: dsv.OpPut, Key: changed.Key, Value: text(value)},
				}, nil)
				if w := got.Written; err != nil || w[0].Version != 1 || !w[0].Expires.Equal(expires.Time) || w[1].Version != uint64(i+1) {
					t.Errorf("value %d: %+v, %v", i+1, got, err)
				}
			})
		}
		wg.Wait()
	}
	if w := must(c.Put(t.Context(), kept, text("same"), nil)); !w.Unchanged || w.Expires.Year() != 2092 {
		t.Errorf("the same value has not kept its expiry: %+v", w)
	}
}

func TestAnExpiredValueIsNotRevivedUnasked(t *testing.T) {
	c, p := endToEnd(t), in(fresh("safe"), "K")
	w := must(c.Put(t.Context(), p, text("value"), &client.WriteOptions{TTL: time.Second}))
	time.Sleep(time.Until(w.Expires.Time))
	if _, err := c.Put(t.Context(), p, text("value"), nil); dsv.KindOf(err) != dsv.KindUnprocessable {
		t.Errorf("without an expiry: %v", err)
	}
	if _, err := c.Undelete(t.Context(), p, nil); dsv.KindOf(err) != dsv.KindUnprocessable {
		t.Errorf("an undelete without an expiry: %v", err)
	}
	if w, err := c.Put(t.Context(), p, text("value"), &client.WriteOptions{NoExpiry: true}); err != nil || w.Version != 2 {
		t.Errorf("with NoExpiry: %+v, %v", w, err)
	}
}

// Another client writes between the comparison and the prepare. The update is then repeated under its idempotency key.
func TestAnOvertakenUpdateTakesEffectOnce(t *testing.T) {
	for between, version := range map[string]uint64{"mine": 2, "theirs": 3} {
		other, p := endToEnd(t), in(fresh("safe"), "K")
		must(other.Put(t.Context(), p, text("old"), nil))
		overtake := sync.OnceFunc(func() { must(other.Put(t.Context(), p, text(between), nil)) })
		c := pinned(t, client.Config{}, before(func(_ dsv.NodeID, r *http.Request) error {
			if r.URL.Path == protocol.PathPrepare {
				overtake()
			}
			return nil
		}))
		o := &client.WriteOptions{IdempotencyKey: "key"}
		first := must(c.Put(t.Context(), p, text("mine"), o))
		must(other.Put(t.Context(), p, text("later"), nil))
		again := must(c.Put(t.Context(), p, text("mine"), o))
		if first.Version != version || first.Unchanged != (between == "mine") || again.Operation != first.Operation {
			t.Errorf("after %q: %+v, and then %+v", between, first, again)
		}
	}
}

func TestALostValueCanBeOverwritten(t *testing.T) {
	c := pinned(t, client.Config{}, altering(protocol.PathRead, func(parts [][]byte) { clear(parts[2:]) }))
	p := in(fresh("safe"), "K")
	limit := dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: new(int64(2))}}
	must(c.Put(t.Context(), p, text("value"), nil))
	must(c.SetMetadata(t.Context(), p, limit, nil))
	if w, err := c.Put(t.Context(), p, text("value"), nil); err != nil || w.Version != 2 {
		t.Errorf("%+v, %v", w, err)
	}
}

// altering returns a transport that lets change alter the parts of each successful response from a path.
func altering(path string, change func(parts [][]byte)) e2e.Transport {
	return e2e.Transport{Wrap: func(_ dsv.NodeID, next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			resp, err := next.RoundTrip(r)
			if err != nil || r.URL.Path != path || resp.StatusCode != http.StatusOK {
				return resp, err
			}
			parts := must(protocol.Split(must(io.ReadAll(resp.Body))))
			change(parts)
			resp.Body = io.NopCloser(bytes.NewReader(protocol.Join(parts...)))
			return resp, nil
		})
	}}
}
