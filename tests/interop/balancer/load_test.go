package balancer

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// tally is what the callers of a load have seen.
type tally struct {
	mu       sync.Mutex
	requests int
	failures []error
	longest  time.Duration
}

func (s *tally) measure(request func() error) {
	began := time.Now()
	err := request()
	took := time.Since(began)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	s.longest = max(s.longest, took)
	if err != nil {
		s.failures = append(s.failures, fmt.Errorf("%s, after %s: %w", began.Format(time.StampMilli), took, err))
	}
}

// underLoad calls during, while ten callers each write and read a secret of their own. Every other one keeps its
// connection open. The requests of more are repeated beside them.
func (b *balancer) underLoad(t *testing.T, during func(), more ...func() error) *tally {
	awaitMayStop(t, b.cluster, 0) // A new cluster is ready before all its nodes have joined.
	s := &tally{}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	repeat := func(requests ...func() error) {
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			for _, request := range requests {
				s.measure(request)
			}
		}
	}
	for i := range 10 {
		c := b.caller(t, i%2 == 0)
		put := func() error { return c.put(fmt.Sprint("KEY", i)) }
		get := func() error { return c.get(fmt.Sprint("KEY", i)) }
		eventually(t, put)
		wg.Go(func() { repeat(put, get) })
	}
	for _, request := range more {
		wg.Go(func() { repeat(request) })
	}
	during()
	return s
}

func (s *tally) report(t *testing.T) {
	t.Logf("%d of %d requests failed, and the longest took %s", len(s.failures), s.requests, s.longest)
	for _, err := range s.failures {
		t.Log(err)
	}
}

// stall is the end of a body that comes late.
type stall time.Duration

func (d stall) Read([]byte) (int, error) {
	time.Sleep(time.Duration(d))
	return 0, io.EOF
}

func awaitMayStop(t *testing.T, c *cluster.Cluster, node int) {
	ctl(t, c, "nodes", "may-stop", string(c.NodeID(node)), "--wait", waitTimeout.String())
}

// TestRollingRestart follows docs/operate/restart.md. Slow uploads are under way whenever a node fails its probe.
func TestRollingRestart(t *testing.T) {
	long.Only(t)
	c := startCluster(t, cluster.Options{Drain: config.Default().API.Drain})
	forBoth(t, c, c.Endpoints(), func(t *testing.T, b *balancer) {
		var uploads []func() error
		for i := range c.Nodes() {
			caller := b.caller(t, keepAlive)
			uploads = append(uploads, func() error {
				body := io.MultiReader(strings.NewReader("value"), stall(1500*time.Millisecond))
				_, err := caller.send(http.MethodPut, fmt.Sprint(secrets, "SLOW", i, "?upsert=true"), body)
				return err
			})
			eventually(t, uploads[i])
		}
		seen := b.underLoad(t, func() {
			for i := range c.Nodes() {
				awaitMayStop(t, c, i)
				must(t, c.Node(i).Stop())
				must(t, c.Node(i).Start())
			}
			awaitMayStop(t, c, 0)
		}, uploads...)
		seen.report(t)
		if len(seen.failures) > 0 {
			t.Error("a rolling restart must fail no request")
		}
	})
}

// TestFrozenNode freezes each node in turn, and reports the longest request. None may wait until the node thaws.
func TestFrozenNode(t *testing.T) {
	long.Only(t)
	c := startCluster(t, cluster.Options{})
	freezes := map[string]time.Duration{"haproxy": 10 * time.Second, "nginx": 18 * time.Second}
	forBoth(t, c, c.Endpoints(), func(t *testing.T, b *balancer) {
		freeze := freezes[b.program]
		seen := b.underLoad(t, func() {
			for i := range c.Nodes() {
				awaitMayStop(t, c, i)
				must(t, c.Node(i).Pause())
				time.Sleep(freeze)
				must(t, c.Node(i).Resume())
			}
		})
		seen.report(t)
		if seen.longest > freeze-time.Second {
			t.Error("a request has waited until the node thawed")
		}
	})
}
