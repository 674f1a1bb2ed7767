package direct_test

import (
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/direct"
)

func TestConcurrentGetsShareRequestsAndNotTheirFates(t *testing.T) {
	var requests atomic.Int64
	c := pinned(t, client.Config{}, before(func(_ dsv.NodeID, r *http.Request) error {
		if r.URL.Path == direct.PathRead {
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
	paths := slices.Repeat([]dsv.Path{in(ns, "A"), in(ns, "B"), in(ns, "MISSING")}, direct.MaxGets)
	lists.AtOnce(paths, get)
	if alone := int64(3 * len(paths)); requests.Load() >= alone {
		t.Errorf("%d requests, and %d would do without sharing", requests.Load(), alone)
	}
	lists.AtOnce(slices.Insert(paths[:8], 4, dsv.Path{NS: ns}), get)
}
