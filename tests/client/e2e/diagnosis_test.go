package e2e_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/ctl/fallback"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
)

func TestErrorsNameTheRequestOfTheAuditLog(t *testing.T) {
	c, ns := endToEnd(t), fresh("safe")
	_, ofGet := c.Get(t.Context(), in(ns, "A"), nil)
	_, ofUpdate := c.Update(t.Context(), in(ns, "B"), text("v"), nil)
	for _, err := range []error{ofGet, ofUpdate} {
		answered, ok := errors.AsType[*client.Answered](err)
		if !ok || answered.RequestID == "" {
			t.Fatalf("no request id in %v", err)
		}
		wantError(t, err, dsv.CodeNotFound, "request "+answered.RequestID)
	}
	events := must(ordinary(t).AuditEvents(t.Context(), dsv.AuditFilter{Namespace: ns.String()}, "", 0)).Events
	if !slices.ContainsFunc(events, func(e dsv.AuditEvent) bool { return strings.HasSuffix(ofGet.Error(), "request "+e.RequestID) }) {
		t.Errorf("%v is none of %+v", ofGet, events)
	}
}

func TestOverloadedHoldersAreAnOutage(t *testing.T) {
	problem := must(json.Marshal(dsv.E(dsv.KindTooMany, dsv.CodeTooMany, "busy").Problem("")))
	c := pinned(t, client.Config{Once: true}, e2e.Transport{Wrap: func(_ dsv.NodeID, next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == protocol.PathConfig {
				return next.RoundTrip(r)
			}
			return &http.Response{StatusCode: http.StatusTooManyRequests, Body: io.NopCloser(bytes.NewReader(problem))}, nil
		})
	}})
	_, err := c.Get(t.Context(), in(fresh("safe"), "K"), nil)
	if dsv.KindOf(err) != dsv.KindTooMany || !fallback.IsOutage(err) {
		t.Errorf("a fallback file would not be used after %v", err)
	}
}

func TestShardsOfAProtectedSecret(t *testing.T) {
	// With n5 away, each of the others has acknowledged its shard.
	c := pinned(t, client.Config{}, before(func(member dsv.NodeID, _ *http.Request) error {
		if member == "n5" {
			return io.EOF
		}
		return nil
	}))
	path := in(fresh("safe"), "K")
	_, err := c.Shards(t.Context(), path)
	wantError(t, err, dsv.CodeNotFound)
	must(c.Put(t.Context(), path, text("one"), nil))
	must(c.Put(t.Context(), path, text("two"), nil))

	got := must(c.Shards(t.Context(), path))
	if got.Namespace != path.NS.String() || got.Key != "K" || len(got.Versions) != 2 || got.Versions[1].Version != 2 {
		t.Fatalf("got %+v", got)
	}
	for _, v := range got.Versions {
		var states []string
		for _, h := range v.Holders {
			states = append(states, string(h.Node)+" "+h.State)
		}
		slices.Sort(states)
		if !slices.Equal(states, []string{"n1 good", "n2 good", "n3 good", "n4 good", "n5 silent"}) {
			t.Errorf("version %d: %v", v.Version, states)
		}
	}
	_, err = ordinary(t).Shards(t.Context(), path)
	wantError(t, err, dsv.CodeProtected)
}
