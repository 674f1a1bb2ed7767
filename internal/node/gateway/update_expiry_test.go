package gateway_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Below format.Renew, only a new version can renew a time to live.
func TestARenewalThatGainsLittleDestroysNoVersion(t *testing.T) {
	bubble(t, core.Options{Level: format.Renew.Since() - 1}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		_, err := n.Gateway.Secrets.SetLimits(ctx, n.Session(), path("K").NS, dsv.LimitsChange{TTLSeconds: new(int64(1000))}, gateway.Meta{})
		c.Must(err)
		put(t, n, "K", "old")
		if w := put(t, n, "K", "old"); w.Version != 2 {
			t.Errorf("without max_versions, the renewal gave version %d", w.Version)
		}
		limitVersions(c, 2)
		for _, w := range putAtOnce(t, c, []request{write("K", "A"), write("K", "A"), write("K", "A")}) {
			if w.Version != 3 {
				t.Errorf("an identical put gave version %d", w.Version)
			}
		}
		time.Sleep(11 * time.Second)
		if w := put(t, n, "K", "A"); w.Version != 4 {
			t.Errorf("the later renewal gave version %d", w.Version)
		}
	})
}

func TestAnIdenticalPutOutlastsAPurgeThatOvertakesIt(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		for round := range 30 {
			put(t, c.Nodes[0], "K", "A")
			var purge sync.WaitGroup
			purge.Go(func() {
				time.Sleep(time.Duration(round) * 100 * time.Microsecond)
				if _, err := send(c.Nodes[4], dsv.OpPurge, c.Nodes[4].Session(), request{Path: path("K")}); err != nil {
					t.Errorf("the purge: %v", err)
				}
			})
			putAtOnce(t, c, []request{withKey(write("K", "A"), fmt.Sprint(round, "a")), withKey(write("K", "A"), fmt.Sprint(round, "b"))})
			purge.Wait()
		}
	})
}
