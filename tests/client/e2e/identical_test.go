package e2e_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/direct"
)

func TestIdenticalUpdatesAtOnceMakeOneVersion(t *testing.T) {
	c, p := endToEnd(t), in(fresh("safe"), "K")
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

// Another client writes between the comparison and the prepare. The update is then repeated under its idempotency key.
func TestAnOvertakenUpdateTakesEffectOnce(t *testing.T) {
	for between, version := range map[string]uint64{"mine": 2, "theirs": 3} {
		other, p := endToEnd(t), in(fresh("safe"), "K")
		must(other.Put(t.Context(), p, text("old"), nil))
		overtake := sync.OnceFunc(func() { must(other.Put(t.Context(), p, text(between), nil)) })
		c := pinned(t, client.Config{}, before(func(_ dsv.NodeID, r *http.Request) error {
			if r.URL.Path == direct.PathPrepare {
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
