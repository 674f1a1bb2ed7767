package keeper

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
)

var (
	few  = dsv.KeeperSet{Threshold: 2, Keepers: []dsv.KeeperAddress{at("k1", "k1"), at("k2", "k2"), at("k3", "k3")}}
	many = dsv.KeeperSet{Threshold: 3, Keepers: []dsv.KeeperAddress{at("k1", "k1"), at("k3", "k4"), at("k5", "k5"), at("k6", "k6"), at("k7", "k7")}} // k3 has moved
)

func (w *world) of(s dsv.KeeperSet) *Client {
	w.t.Helper()
	c, err := NewClient(ClientConfig{Cluster: "c1", Node: "n1", Keepers: s.Keepers, Threshold: s.Threshold, Dial: w.dial, Insecure: true, Logger: textLogger(w.logs)})
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(c.Close)
	return c
}

// The node's process ends at each step of a change of its keepers, there and back, and
// then as many keepers restart as may: the next process gets the key from those that its
// disk names, and they are as they should be.
func TestReshareCutShortAtEachStep(t *testing.T) {
	long.Only(t)
	for _, way := range [][2]dsv.KeeperSet{{few, many}, {many, few}, {few, few}} {
		for last, done := 0, false; !done; last++ {
			bubble(t, func(t *testing.T) {
				w := &world{memNet: newMemNet(), t: t, logs: &logBuffer{}}
				var steps atomic.Int64
				steps.Store(-1 << 32)
				life, end := context.WithCancel(t.Context())
				step := func() {
					if steps.Add(1) > int64(last) {
						end()
					}
				}
				w.wrap = func(id dsv.NodeID, h http.Handler) http.Handler {
					return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
						if life.Err() != nil && r.Method == http.MethodPut && steps.Load() > 0 {
							return // it was never sent
						}
						body, _ := io.ReadAll(r.Body)
						r.Body = io.NopCloser(bytes.NewReader(body))
						shares, _ := decodeShares(body)
						stays := id == "k3" || id == "k4" || slices.Contains(way[0].Keepers, at(id, string(id))) // k3 moves
						if !stays && slices.ContainsFunc(shares, func(s share) bool { return s.generation == 1 }) {
							t.Errorf("step %d: %s is new, and gets a share of the old split", last, id)
						}
						h.ServeHTTP(rw, r)
						if r.Method == http.MethodPut {
							step()
						}
					})
				}
				procs := map[string]*proc{}
				for i := range 7 {
					addr := fmt.Sprint("k", i+1)
					procs[addr] = w.start(t, dsv.NodeID(addr))
				}
				disk := way[0]
				c := w.of(disk)
				root, _ := w.obtain(c, ObtainOptions{NewDirectory: true})
				gone := make(chan struct{})
				go func() {
					defer close(gone)
					c.Run(life)
				}()
				time.Sleep(time.Minute)
				steps.Store(0)
				err := c.Reshare(life, way[1], func() error {
					if step(); life.Err() != nil {
						return life.Err()
					}
					disk = way[1]
					step()
					return nil
				})
				time.Sleep(time.Minute)
				done = life.Err() == nil
				if done && (err != nil || c.Threshold() != way[1].Threshold || well(c) != len(disk.Keepers)) {
					t.Errorf("%v, %+v", err, c.Status())
				}
				end()
				<-gone
				c.Close()
				steps.Store(-1 << 32)
				for _, k := range disk.Keepers[:len(disk.Keepers)-disk.Threshold] {
					procs[k.Addr].stop()
					procs[k.Addr] = w.start(t, dsv.NodeID(k.Addr))
				}
				c = w.of(disk)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				again, _, err := c.Obtain(ctx, w.old(root.Check()))
				if err != nil {
					t.Fatalf("step %d: the key is lost: %v", last, err)
				}
				again.Wipe()
				w.run(c)
				time.Sleep(time.Minute)
				if well(c) != len(disk.Keepers) || c.Threshold() != disk.Threshold || len(c.Alarms()) > 0 {
					t.Errorf("step %d: threshold %d, %q, %+v", last, c.Threshold(), c.Alarms(), c.Status())
				}
			})
			if t.Failed() {
				return
			}
		}
	}
}

// well counts the keepers that hold their share.
func well(c *Client) int { return margin(c) + c.cfg.Threshold }

// A new keeper does not answer, or the disk does not take the new set: the old keepers stay active.
func TestReshareThatFailsChangesNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, _, _ := w.bootstrapping()
		c := w.of(few)
		w.obtain(c, w.old(check))
		w.run(c)
		full := func() error { return fmt.Errorf("disk full") }
		for part, to := range map[string]dsv.KeeperSet{"keeper k3 at k4 does not answer": many, "disk full": few} {
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			if err := c.Reshare(ctx, to, full); err == nil || !strings.Contains(err.Error(), part) {
				t.Errorf("%v, want %s", err, part)
			}
			cancel()
			time.Sleep(time.Minute)
			if margin(c) != 1 || c.Threshold() != 2 || len(c.Alarms()) > 0 {
				t.Errorf("%s: %+v", part, c.Status())
			}
		}
		w.obtain(w.of(few), w.old(check))
	})
}
