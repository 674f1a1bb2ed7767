package keeper

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A keeper that says again and again that it lost its share is never given another one:
// with two it could open the node.
func TestAKeeperThatForgetsGetsNoSecondShare(t *testing.T) {
	bubble(t, func(t *testing.T) {
		k := newKeepers(t, "k1", "k3", "k5")
		xs := map[byte]bool{}
		for _, silent := range []dsv.NodeID{"k1", "k3", "k1"} {
			shares, err := decodeShares(k.list["k5"].share("n1"))
			if err != nil {
				t.Fatal(err)
			}
			xs[shares[0].x] = true
			c := k.node()
			k.obtain(c, k.old(k.check))
			k.silence(silent, true)
			k.remove("k5")
			k.add("k5")
			stop := k.run(c)
			time.Sleep(time.Minute)
			stop()
			k.silence(silent, false)
		}
		if len(xs) != 1 {
			t.Errorf("the keeper was given shares at %v", xs)
		}
	})
}

// Whoever has a node's identity, or a hostile keeper, speaks of the highest generations.
// Nobody follows, and a node that runs puts its own share back.
func TestGenerationsAreNotUsedUp(t *testing.T) {
	for _, generation := range []uint64{math.MaxUint64, math.MaxUint64 - 2, maxGeneration, maxGeneration - 1} {
		bubble(t, func(t *testing.T) {
			w := newWorld(t)
			check, _, shares := w.bootstrapping()
			c := w.client("n1")
			w.obtain(c, w.old(check))
			stop := w.run(c)
			w.k[2].plant(t, "n1", generation, []byte("garbage"))
			time.Sleep(time.Minute)
			if margin(c) != 1 {
				t.Errorf("after %d the node did not put its share back: %+v", generation, c.Status())
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := c.Reshare(ctx, few, func() error { return nil }); err != nil {
				t.Errorf("reshare: %v", err)
			}
			time.Sleep(time.Minute)
			stop()
			if margin(c) != 1 || c.split.generation > 10 {
				t.Errorf("generation %d, %+v", c.split.generation, c.Status())
			}
			w.obtain(w.client("n1"), w.old(check))

			// The attacker has the root key, and splits it as well.
			attacker := c.split.resplit(generation, 2)
			defer attacker.wipe()
			for i, k := range w.k {
				k.plant(t, "n1", 9, shareOf(attacker, i))
			}
			err := w.sealed(w.client("n1"), w.old(check), time.Minute)
			if !strings.Contains(err.Error(), "generation that nobody") {
				t.Errorf("the next start: %v", err)
			}
			w.k[0].plant(t, "n2", generation, shares[0])
			err = w.sealed(w.client("n2"), ObtainOptions{NewDirectory: true}, time.Minute)
			if generation >= maxGeneration && !strings.Contains(err.Error(), "keeper k1 speaks of a generation") {
				t.Errorf("a new node: %v", err)
			}
		})
	}
}

// A keeper that comes shows what may win it a share of the old split, or the node a generation that it would refuse.
func TestANewKeeperThatLies(t *testing.T) {
	for _, lie := range []string{"the share of k3", "the highest generation", "nothing"} {
		bubble(t, func(t *testing.T) {
			w := newWorld(t)
			check, _, shares := w.bootstrapping()
			c := w.of(few)
			w.obtain(c, w.old(check))
			ahead := c.split.resplit(check.Generation+maxAhead, 2)
			defer ahead.wipe()
			old := c.split.share(ShareIndex("k4"))
			stop := w.run(c)
			time.Sleep(time.Minute)
			w.wrap = func(_ dsv.NodeID, h http.Handler) http.Handler {
				return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					r.Body = io.NopCloser(bytes.NewReader(body))
					if bytes.Contains(body, old) {
						t.Errorf("k4 shows %s, and gets a share of the old split", lie)
					}
					h.ServeHTTP(rw, r)
				})
			}
			w.start(t, "k4").plant(t, "n1", 1, map[string][]byte{"the share of k3": shares[2], "the highest generation": ahead.share(ShareIndex("k4")), "nothing": {0}}[lie])
			to := dsv.KeeperSet{Threshold: 2, Keepers: []dsv.KeeperAddress{at("k1", "k1"), at("k2", "k2"), at("k4", "k4")}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := c.Reshare(ctx, to, func() error { return nil }); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			stop()
			w.obtain(w.of(to), w.old(check))
		})
	}
}

// One keeper claims a high generation while the key is made. The others must not be led there.
func TestAHighClaimLeadsNobody(t *testing.T) {
	long.Only(t)
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		if _, err := w.k[2].table.claim("n1", maxGeneration-2, "x"); err != nil {
			t.Fatal(err)
		}
		_, _, err := w.client("n1").Obtain(t.Context(), ObtainOptions{NewDirectory: true})
		if told := fmt.Sprint(err, w.logs); err == nil || !strings.Contains(told, "far above") || strings.Contains(told, "reach keeper k1") {
			t.Errorf("%s", told)
		}
		w.restart(2)
		if check, _, _ := w.bootstrapping(); check.Generation > 10 {
			t.Errorf("generation %d", check.Generation)
		}
	})
}
