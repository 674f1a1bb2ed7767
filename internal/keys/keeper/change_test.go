package keeper

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
)

// keepers is a changing set of keepers and the node n1 that uses them.
type keepers struct {
	*world
	list   map[dsv.NodeID]*proc // those that the node is set to
	mu     sync.Mutex
	silent map[dsv.NodeID]bool
	check  Check
	after  func() // each put; nil: nothing
}

func newKeepers(t *testing.T, ids ...string) *keepers {
	k := &keepers{world: &world{memNet: newMemNet(), t: t, logs: &logBuffer{}}, list: map[dsv.NodeID]*proc{}, silent: map[dsv.NodeID]bool{}}
	k.wrap = func(id dsv.NodeID, h http.Handler) http.Handler {
		return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			k.mu.Lock()
			silent := k.silent[id]
			k.mu.Unlock()
			if silent {
				rw.WriteHeader(http.StatusBadGateway)
				return
			}
			h.ServeHTTP(rw, r)
			if r.Method == http.MethodPut && k.after != nil {
				k.after()
			}
		})
	}
	for _, id := range ids {
		k.add(id)
	}
	c := k.node()
	root, _ := k.obtain(c, ObtainOptions{NewDirectory: true})
	k.check = root.Check()
	c.Close()
	return k
}

func (k *keepers) add(id string) { k.list[dsv.NodeID(id)] = k.start(k.t, dsv.NodeID(id)) }

func (k *keepers) remove(id dsv.NodeID) {
	k.list[id].stop()
	delete(k.list, id)
}

func (k *keepers) ids() []dsv.NodeID {
	var ids []dsv.NodeID
	for id := range k.list {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

func (k *keepers) silence(id dsv.NodeID, silent bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.silent[id] = silent
}

// node is n1, set to the keepers of the list and more than half of them.
func (k *keepers) node() *Client {
	cfg := ClientConfig{Cluster: "c1", Node: "n1", Threshold: len(k.list)/2 + 1, Dial: k.dial, Insecure: true, Logger: textLogger(k.logs)}
	for _, id := range k.ids() {
		cfg.Keepers = append(cfg.Keepers, at(id, string(id)))
	}
	c, err := NewClient(cfg)
	if err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(c.Close)
	return c
}

// live starts the node, which must get its key, and stops it after d.
func (k *keepers) live(d time.Duration) *Client {
	k.t.Helper()
	c := k.node()
	root, _ := k.obtain(c, k.old(k.check))
	if root.Check().Value != k.check.Value {
		k.t.Fatal("another key")
	}
	stop := k.run(c)
	time.Sleep(d)
	stop()
	return c
}

// collision names two keepers that hold one share, the silent ones too.
func (k *keepers) collision() string {
	by := map[byte]dsv.NodeID{}
	for _, id := range k.ids() {
		shares, err := decodeShares(k.list[id].share("n1"))
		if err != nil {
			continue
		}
		if other, ok := by[shares[0].x]; ok {
			return fmt.Sprintf("%s and %s hold one share", other, id)
		}
		by[shares[0].x] = id
	}
	return ""
}

// clash reports whether a keeper of this name cannot serve beside those of the list.
func (k *keepers) clash(name string) bool {
	return slices.ContainsFunc(k.ids(), func(id dsv.NodeID) bool { return ShareIndex(id) == ShareIndex(dsv.NodeID(name)) })
}

// opens reports whether the keepers of the list have the key between them.
func (k *keepers) opens() bool {
	groups := map[splitHeader][]share{}
	for _, p := range k.list {
		shares, _ := decodeShares(p.share("n1"))
		for _, s := range shares {
			groups[s.splitHeader] = append(groups[s.splitHeader], s)
		}
	}
	for h, shares := range groups {
		if s := combine(shares); s != nil && h.keyCheck == k.check.Value {
			s.wipe()
			return true
		}
	}
	return false
}

// Keepers are replaced, restarted, silent, more and fewer: the node always gets
// its key, and no two keepers are ever given one share.
func TestEveryKeeperHasAShareOfItsOwn(t *testing.T) {
	long.Only(t)
	for seed := range uint64(15) {
		bubble(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 4))
			next := r.IntN(50)
			var k *keepers
			name := func() string {
				for next++; k != nil && k.clash(fmt.Sprint("keeper", next)); next++ {
				}
				return fmt.Sprint("keeper", next)
			}
			k = newKeepers(t, name(), name(), name(), name(), name())
			for step := range 15 {
				ids := k.ids()
				one, other := ids[r.IntN(len(ids))], ids[r.IntN(len(ids))]
				what := r.IntN(4)
				if len(ids) == 5 && one != other && what > 0 {
					k.silence(other, true)
				}
				switch {
				case what < 2:
					k.remove(one)
					k.add(name())
				case what == 2:
					k.remove(one)
					k.add(string(one))
				case len(ids) == 5 && one != other:
					k.remove(one) // four are left, and one is silent
					k.add(name())
				}
				c := k.live(20 * time.Second)
				if text := k.collision(); text != "" {
					t.Fatalf("seed %d, step %d: %s: %+v", seed, step, text, c.Status())
				}
				k.silence(other, false)
				switch {
				case r.IntN(4) > 0:
				case len(k.list) == 5: // fewer, or more again
					k.live(20 * time.Second)
					k.remove(k.ids()[r.IntN(5)])
					k.remove(k.ids()[r.IntN(4)])
				default:
					k.add(name())
					k.add(name())
				}
				if c := k.live(20 * time.Second); margin(c) != len(k.list)-len(k.list)/2-1 || k.collision() != "" {
					t.Fatalf("seed %d, step %d: margin %d, %s: %+v", seed, step, margin(c), k.collision(), c.Status())
				}
			}
		})
	}
}

// The threshold of a key follows the configuration, in both directions, however
// often the node stops on the way: after each write the keepers have the key
// between them.
func TestTheThresholdChanges(t *testing.T) {
	long.Only(t)
	for seed := range uint64(15) {
		bubble(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 5))
			k := newKeepers(t, "k1", "k2", "k3", "k4", "k5")
			k.after = func() {
				if !k.opens() {
					t.Errorf("seed %d: the keepers have lost the key", seed)
				}
			}
			for _, n := range []int{3, 5, 3} {
				for i := 4; i <= 5; i++ {
					if id := fmt.Sprint("k", i); n == 3 {
						k.remove(dsv.NodeID(id))
					} else {
						k.add(id)
					}
				}
				for range r.IntN(6) {
					k.live(randomBelow(r, 3*time.Second))
				}
				c := k.live(20 * time.Second)
				for _, p := range k.list {
					if s, err := decodeShare(p.share("n1")); err != nil || s.threshold != n/2+1 {
						t.Errorf("seed %d: %d keepers: %s holds a share of %d: %v", seed, n, p.id, s.threshold, err)
					}
				}
				if c.Threshold() != n/2+1 || margin(c) != n/2 {
					t.Errorf("seed %d: threshold %d, margin %d", seed, c.Threshold(), margin(c))
				}
				// As many may restart as one would think, and the machine be new.
				for i := range n / 2 {
					k.remove(dsv.NodeID(fmt.Sprint("k", i+1)))
					k.add(fmt.Sprint("k", i+1))
				}
				root, fresh := k.obtain(k.node(), ObtainOptions{NewDirectory: true})
				if fresh || root.Check().Value != k.check.Value {
					t.Errorf("seed %d: another key", seed)
				}
			}
		})
	}
}

// A new machine takes the key of its keepers also when they have become more since and the old machine did not live to
// split it again.
func TestANewMachineTakesAKeyOfALowerThreshold(t *testing.T) {
	bubble(t, func(t *testing.T) {
		k := newKeepers(t, "k1", "k2", "k3")
		k.add("k4")
		k.add("k5")
		root, fresh := k.obtain(k.node(), ObtainOptions{NewDirectory: true})
		if fresh || root.Check().Value != k.check.Value {
			t.Error("another key")
		}
	})
}
