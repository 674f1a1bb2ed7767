package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// scriptedAnswer is a node's status, and the time that it takes.
type scriptedAnswer struct {
	status int
	code   dsv.Code
	after  time.Duration
}

// scriptedCluster gives its answers in turn, and the last one for ever.
type scriptedCluster struct {
	answers []scriptedAnswer
	keys    []string
}

func (s *scriptedCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	a := s.answers[min(len(s.keys), len(s.answers)-1)]
	s.keys = append(s.keys, r.Header.Get("Idempotency-Key"))
	if !sleep.For(r.Context(), a.after) {
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	w.Header().Set("DSV-Code", string(a.code))
	w.WriteHeader(a.status)
	fmt.Fprintf(w, `{"operation":"op%d","retry_after":1}`, len(s.keys))
	return w.Result(), nil
}

func TestAWriteDuringAFailover(t *testing.T) {
	type answers = []scriptedAnswer
	var (
		unknown = scriptedAnswer{504, dsv.CodeOutcomeUnknown, 4 * time.Second}
		noLog   = scriptedAnswer{503, dsv.CodeLogUnavailable, time.Millisecond}
		slow    = scriptedAnswer{503, dsv.CodeLogUnavailable, 4 * time.Second}
		done    = scriptedAnswer{200, "ok", time.Millisecond}
	)
	for _, tt := range []struct {
		name      string
		cfg       Config
		key       string
		answers   answers
		code      dsv.Code // "" is success
		operation string
	}{
		{"the log is back", Config{}, "", answers{unknown, noLog, noLog, done}, "", ""},
		{"it is back after two slow tries", Config{}, "", answers{unknown, unknown, done}, "", ""},
		{"it is back late", Config{}, "", slices.Concat(answers{unknown}, slices.Repeat(answers{noLog}, 39), answers{done}), "", ""},
		{"it has refused the write", Config{}, "", answers{unknown, {409, dsv.CodeExists, 0}}, dsv.CodeExists, "op2"},
		{"it stays away", Config{}, "", answers{unknown, noLog}, dsv.CodeOutcomeUnknown, "op1"},
		{"it stays slow", Config{}, "", answers{unknown, slow}, dsv.CodeOutcomeUnknown, "op1"},
		{"two tries are open", Config{}, "", answers{unknown, unknown, noLog}, dsv.CodeOutcomeUnknown, ""},
		{"a node fails at the second try", Config{}, "", answers{unknown, {500, dsv.CodeInternal, 0}}, dsv.CodeOutcomeUnknown, ""},
		{"Once", Config{Once: true}, "key", answers{unknown, done}, dsv.CodeOutcomeUnknown, "op1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := &scriptedCluster{answers: tt.answers}
			tt.cfg.Endpoints = []string{"n1:8400", "n2:8400"}
			tt.cfg.HTTPClient = &http.Client{Transport: cluster}
			c, err := New(tt.cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			p, _ := dsv.ParsePath("app", "K")
			_, err = c.Create(t.Context(), p, dsv.SecretOf([]byte("v")), &WriteOptions{IdempotencyKey: tt.key})
			var got dsv.Error
			if err != nil {
				got = *dsv.AsError(err)
			}
			if got.Code != tt.code || got.Operation != tt.operation {
				t.Errorf("%s: %v, with the operation %q", tt.name, err, got.Operation)
			}
			if keys := slices.Compact(cluster.keys); len(keys) != 1 {
				t.Errorf("%s: the tries have the keys %q", tt.name, keys)
			}
		})
	}
}

// logOutage is a cluster that lacks the log until some time.
type logOutage struct {
	*timedCluster
	until time.Time
}

func (o logOutage) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := o.timedCluster.RoundTrip(r)
	if err == nil && time.Now().Before(o.until) {
		resp.StatusCode = http.StatusServiceUnavailable
		resp.Header.Set("DSV-Code", string(dsv.CodeLogUnavailable))
	}
	return resp, err
}

func TestADeadNodeDoesNotProlongAFailover(t *testing.T) {
	const outage = 3200 * ms
	for _, nodes := range [][]timedNode{{working, paused}, {working, unconnected}, {working, paused, working}} {
		for _, op := range []string{"put", "get"} {
			synctest.Test(t, func(t *testing.T) {
				c, cluster := timedClient(t, Config{}, nodes...)
				c.cfg.HTTPClient.Transport = logOutage{cluster, time.Now().Add(outage)}
				if took, err := timedCall(t, c, op); err != nil || took > outage+2*failoverRetryInterval {
					t.Errorf("%s at %v: %v after %v", op, nodes, err, took)
				}
			})
		}
	}
}
