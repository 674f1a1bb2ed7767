package client

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// sdk/node/src/detector.ts has the same figures, and must change with them.
const (
	// A node is suspected after twice the average latency, but no sooner than minSuspectDelay.
	minSuspectDelay = 50 * time.Millisecond
	// initialSuspectDelay applies to a new client, which has not measured any latency yet.
	initialSuspectDelay = 150 * time.Millisecond
	// recheckInterval is the least time between two comparisons for one try.
	recheckInterval = 500 * time.Millisecond
	// probePatience is the least wait for one node's reaction to a knock or a probe, before the next node is asked.
	probePatience = 2 * time.Second
	// A node counts as slower if it stays silent this many times as long as another took to answer a probe.
	silenceFactor = 3
	// A handshake may take this many times as long as a knock at another node, before that node is probed.
	knockFactor = 10
)

// detector is the failure detector that decides when a call is hedged, that is, also sent to a second node. Time alone
// cannot distinguish a hung node from a busy cluster or a large call, which a second request would only slow down. So
// the detector compares nodes by probing them.
type detector struct {
	c           *Client
	signsOfLife []atomic.Uint64 // by endpoint: its handshakes, its responses to calls, and its probes that said "ready"

	mu         sync.Mutex
	avgLatency time.Duration        // a moving average over handshakes, probes and calls; 0 before the first
	probes     map[readiness]*probe // those that are running
}

// readiness is the question whether a node can serve reads, or writes.
type readiness struct {
	index uint32 // of the endpoint
	write bool
}

// probe is a request for a node's readiness. Calls share it, and it outlives them, since canceling it would close its
// connection.
type probe struct {
	began  time.Time
	cancel context.CancelFunc
	done   chan struct{} // is closed once ready is set
	ready  bool
}

func newDetector(c *Client) *detector {
	return &detector{c: c, signsOfLife: make([]atomic.Uint64, len(c.endpoints)), probes: map[readiness]*probe{}}
}

func (d *detector) observeLatency(took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.avgLatency = cmp.Or(d.avgLatency, took)
	d.avgLatency += (took - d.avgLatency) / 8
}

func (d *detector) suspectDelay() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.avgLatency == 0 {
		return cmp.Or(d.c.cfg.HedgeAfter, initialSuspectDelay)
	}
	return cmp.Or(d.c.cfg.HedgeAfter, max(2*d.avgLatency, minSuspectDelay))
}

// watch waits until the node of f is slower than one of the others, and returns that one. It returns false when ctx
// ends or q can no longer go to another node.
func (d *detector) watch(ctx context.Context, q *call, f *runningTry, others []readiness) (uint32, bool) {
	signs := &d.signsOfLife[f.index]
	for wait := d.suspectDelay(); ; wait = max(d.suspectDelay(), recheckInterval) {
		before := signs.Load()
		silent := func() bool { return signs.Load() == before && ctx.Err() == nil }
		if !sleep.For(ctx, wait) || f.isSent() && !q.mayOverlap {
			return 0, false
		}
		if silent() && f.isSent() { // Until then, the handshake is the probe.
			d.probe(readiness{f.index, !q.read})
			sleep.For(ctx, d.suspectDelay()/2)
		}
		if index, ok := d.findFaster(ctx, f, others, silent); ok {
			return index, true
		}
	}
}

// findFaster probes the nodes in turn, and returns the first that is ready, unless the node of f ends its silence. Once
// the connection of f is overdue, any node will do whose probe has ended, since some calls need no ready node.
func (d *detector) findFaster(ctx context.Context, f *runningTry, nodes []readiness, silent func() bool) (uint32, bool) {
	connecting := ctx
	if !f.isSent() {
		var cancel context.CancelFunc
		connecting, cancel = context.WithDeadline(ctx, f.began.Add(d.c.cfg.AttemptTimeout))
		defer cancel()
	}
	for _, node := range nodes {
		if silent() && !f.isSent() && !d.awaitHandshake(connecting, f, node.index) {
			continue
		}
		if !silent() {
			break
		}
		p := d.probe(node)
		patience := max(probePatience, p.began.Sub(f.began))
		select {
		case <-p.done:
			if p.ready {
				sleep.For(connecting, silenceFactor*time.Since(p.began))
			}
			if p.ready || connecting.Err() != nil {
				return node.index, silent()
			}
		case <-time.After(patience - time.Since(p.began)):
		case <-ctx.Done():
		}
	}
	return 0, false
}

// awaitHandshake gives the handshake of f as much time as a knock at another node shows to be normal now, or until ctx
// ends. A probe would cost a second handshake, and so double the work of a crowd. It returns false if the other node
// is silent too, and ctx has time left to knock at the next.
func (d *detector) awaitHandshake(ctx context.Context, f *runningTry, other uint32) bool {
	knocking, cancel := context.WithTimeout(ctx, probePatience)
	defer cancel()
	took := d.c.knock(knocking, d.c.endpoints[other])
	if knocking.Err() != nil {
		return ctx.Err() != nil
	}
	sleep.For(ctx, knockFactor*took-time.Since(f.began))
	return true
}

// probe returns the running probe of a node, and starts one if there is none.
func (d *detector) probe(node readiness) *probe {
	d.mu.Lock()
	defer d.mu.Unlock()
	if running := d.probes[node]; running != nil {
		return running
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &probe{began: time.Now(), cancel: cancel, done: make(chan struct{})}
	d.probes[node] = p
	go func() {
		defer close(p.done)
		defer cancel()
		if p.ready = d.isReady(ctx, node); p.ready {
			d.signsOfLife[node.index].Add(1)
			d.observeLatency(time.Since(p.began))
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.probes, node)
	}()
	return p
}

func (d *detector) isReady(ctx context.Context, node readiness) bool {
	route := "/readyz?for=read"
	if node.write {
		route = "/readyz?for=write"
	}
	q := newReadCall("probe", http.MethodGet, "", route)
	q.header.Set("User-Agent", d.c.userAgent())
	q.keepsConnecting = true
	_, err := d.c.try(ctx, d.c.endpoints[node.index], q)
	return err == nil
}

// close ends the running probes, and waits for them.
func (d *detector) close() {
	d.mu.Lock()
	running := slices.Collect(maps.Values(d.probes))
	d.mu.Unlock()
	for _, p := range running {
		p.cancel()
		<-p.done
	}
}
