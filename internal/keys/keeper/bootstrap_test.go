package keeper

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

// bootstrap is Obtain for a new directory, with the limits that a node has.
func (w *world) bootstrap() (took time.Duration, err error) {
	c := w.client("n1")
	c.cfg.Bootstrap = DefaultBootstrapLimits
	began := time.Now()
	root, _, err := c.Obtain(w.t.Context(), ObtainOptions{NewDirectory: true})
	if err == nil {
		root.Wipe()
	}
	return time.Since(began), err
}

// A keeper that does not take its share, at whatever step, is tried five times in 30
// seconds and no longer.
func TestBootstrapGivesUp(t *testing.T) {
	hang := func(rw http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}
	for _, c := range []struct {
		name, method string
		do           http.HandlerFunc // in place of the keeper's answer, if it says nothing else
		asked        int32
	}{
		{"hangs at once", http.MethodGet, hang, 5},
		{"hangs at the claim", http.MethodPost, hang, 5},
		{"hangs at the share", http.MethodPut, hang, 5},
		{"is slow at each step", "", func(http.ResponseWriter, *http.Request) { time.Sleep(4 * time.Second) }, 10},
		{"refuses every claim", http.MethodPost, func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(http.StatusConflict) }, 10},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				w := newWorld(t)
				var asked atomic.Int32
				w.wrap = func(_ dsv.NodeID, h http.Handler) http.Handler {
					return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
						if c.method == "" || r.Method == c.method {
							asked.Add(1)
							c.do(rw, r)
						}
						if c.method != r.Method {
							h.ServeHTTP(rw, r)
						}
					})
				}
				w.restart(1)
				took, err := w.bootstrap()
				if !errors.Is(err, dsv.ErrBootstrapKeeperUnreachable) || took < 24*time.Second || took.Round(time.Second) > 30*time.Second || asked.Load() != c.asked {
					t.Errorf("%v after %v and %d requests", err, took, asked.Load())
				}
				for _, k := range []string{"k1", "k3"} {
					if strings.Contains(w.logs.String(), fmt.Sprintf("Failed to reach keeper %s", k)) {
						t.Errorf("keeper %s is blamed", k)
					}
				}
				if t.Failed() {
					t.Log(w.logs)
				}
			})
		})
	}
}

// restless is a keeper's answer that tells of another claim each time.
type restless struct {
	http.ResponseWriter
	claimed uint64
}

func (a restless) WriteHeader(status int) {
	a.Header().Set(headerClaimed, fmt.Sprint(a.claimed))
	a.ResponseWriter.WriteHeader(status)
}

// A keeper that lies about another process does not hold a new node up for ever.
func TestBootstrapBesideAnInventedOne(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		var asked atomic.Uint64
		w.wrap = func(_ dsv.NodeID, h http.Handler) http.Handler {
			return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet {
					rw = restless{rw, asked.Add(1)}
				}
				h.ServeHTTP(rw, r)
			})
		}
		w.restart(1)
		time.AfterFunc(time.Hour, w.k[0].stop) // else it would never end
		if took, err := w.bootstrap(); err != nil || took > time.Minute {
			t.Errorf("%v after %v", err, took)
		}
	})
}

// A keeper that comes up late is reached by the next attempt.
func TestBootstrapReachesLateKeepers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		w.k[2].stop()
		time.AfterFunc(23*time.Second, func() { w.k[2] = w.start(t, "k3") })
		if took, err := w.bootstrap(); err != nil || took.Round(time.Second) != 24*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}

// The limits are for a node without a root key. One that has data waits for its keepers, so that custodians can unseal it.
func TestOldDirectoryNeverGivesUp(t *testing.T) {
	for _, opt := range []ObtainOptions{{}, {NewDirectory: true, Known: &Check{Generation: 1}}} {
		bubble(t, func(t *testing.T) {
			w := newWorld(t)
			for _, k := range w.k {
				k.stop()
			}
			c := w.client("n1")
			c.cfg.Bootstrap = DefaultBootstrapLimits
			w.sealed(c, opt, 5*time.Minute)
		})
	}
}

func TestNoShareIsAnnouncedToKeepersThatHoldTheKey(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		w.bootstrapping()
		before := len(w.logs.String())
		_, err := w.bootstrap()
		if said := w.logs.String()[before:]; err != nil || !strings.Contains(said, "nothing is overwritten") || strings.Contains(said, "Sending shard") {
			t.Errorf("error %v, and the log:\n%s", err, said)
		}
	})
}
