package replica_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A broker that answers fetches with an error has lost nothing. Reads go on, and afterwards writes do.
func TestFetchErrorsPass(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, path := c.Nodes[0], core.Path("app", "K")
		for _, e := range faults.FetchErrors {
			_, err := n.Put(path, e.Message)
			c.Must(err)
			for _, d := range []time.Duration{2 * time.Second, 6 * time.Second} { // further apart than errors may go on
				end := faults.FailFetches(c.Broker, e)
				time.Sleep(d)
				_, err = n.Gateway.Secrets.Get(t.Context(), n.Session(), path, dsv.ReadOptions{})
				c.Must(err)
				end()
				time.Sleep(50 * time.Second)
			}
		}
		_, err := n.Put(path, "last")
		c.Must(err)
	})
}

// A broker may not know the topics just after it has started. The time between two such starts does not count as time without topics.
func TestAnOutageDoesNotMakeTopicsGone(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		links := func(f func(int)) {
			for i := range c.Nodes {
				f(i)
				c.ResetLog(i)
			}
		}
		for range 2 {
			end := faults.HideTopics(c.Broker)
			links(c.HealLog)
			time.Sleep(2 * time.Second)
			links(c.CutLog)
			end()
			time.Sleep(30 * time.Second)
		}
		links(c.HealLog)
		time.Sleep(10 * time.Second)
		_, err := c.Nodes[0].Put(core.Path("app", "K"), "v")
		c.Must(err)
	})
}
