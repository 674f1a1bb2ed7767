package e2e_test

import (
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/lists"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
)

func TestConcurrentGetsShareRequestsAndNotTheirFates(t *testing.T) {
	var requests atomic.Int64
	c := pinned(t, client.Config{}, before(func(_ dsv.NodeID, r *http.Request) error {
		if r.URL.Path == protocol.PathRead {
			requests.Add(1)
		}
		return nil
	}))
	ns := fresh("safe")
	for _, key := range []string{"A", "B"} {
		labels := must(dsv.LabelsOf(map[string]string{"of": key}))
		must(c.Create(t.Context(), in(ns, key), text(key), &client.WriteOptions{Metadata: &dsv.MetadataChange{Labels: labels}}))
	}
	codes := map[string]dsv.Code{"MISSING": dsv.CodeNotFound, "": dsv.CodeInvalid}
	get := func(_ int, p dsv.Path) {
		got, err := c.Get(t.Context(), p, nil)
		defer got.Value.Wipe()
		key := p.Key.String()
		wantError(t, err, codes[key])
		if err == nil && (!got.Value.Equal(text(key)) || got.Labels.Get("of") != key) {
			t.Errorf("%s: got %+v", key, got)
		}
	}
	paths := slices.Repeat([]dsv.Path{in(ns, "A"), in(ns, "B"), in(ns, "MISSING")}, protocol.MaxGets)
	lists.Parallel(paths, get)
	if alone := int64(3 * len(paths)); requests.Load() >= alone {
		t.Errorf("%d requests, and %d would do without sharing", requests.Load(), alone)
	}
	lists.Parallel(slices.Insert(paths[:8], 4, dsv.Path{NS: ns}), get)
}

func TestASharedGetSeesEachAcknowledgedWrite(t *testing.T) {
	// Answers are slow, so that older ones are still on their way when a write ends.
	reader := pinned(t, client.Config{}, e2e.Transport{Wrap: func(_ dsv.NodeID, next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			defer time.Sleep(20 * time.Millisecond)
			return next.RoundTrip(r)
		})
	}})
	writer, path := endToEnd(t), in(fresh("safe"), "K")
	var gets sync.WaitGroup
	for version := uint64(1); version <= 20; version++ {
		must(writer.Put(t.Context(), path, text(strconv.FormatUint(version, 10)), nil))
		for range 4 {
			gets.Go(func() {
				got, err := reader.Get(t.Context(), path, nil)
				if err != nil || got.Version < version || !got.Value.Equal(text(strconv.FormatUint(got.Version, 10))) {
					t.Errorf("after version %d: got version %d, %q, %v", version, got.Version, got.Value.Reveal(), err)
				}
			})
		}
	}
	gets.Wait()
}
