package client

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	// A node is suspected after twice the average latency of a call, within these bounds.
	minSuspectDelay = 50 * time.Millisecond
	maxSuspectDelay = time.Second

	// initialSuspectDelay applies to a new client, which has not measured any latency yet.
	initialSuspectDelay = 150 * time.Millisecond

	// probeTimeout is long, because each further node that is probed costs a busy cluster a handshake.
	probeTimeout = time.Second

	// A node counts as hung if it stays silent this many times as long as another node took to answer a probe.
	silenceFactor = 3

	// A node can answer probes and still be stuck, for example when it is cut off from its peers. So a call whose body
	// has at most smallBody bytes is hedged after stuckFactor times the suspect delay, but only one in callsPerHedge
	// calls.
	smallBody     = 8 << 10
	stuckFactor   = 6
	callsPerHedge = 20
)

// detector is the failure detector that decides when a call is hedged, that is, also sent to a second node. Time alone
// cannot distinguish a hung node from a busy cluster or a large call, which a second request would only slow down. So
// the detector compares nodes by probing them.
type detector struct {
	c     *Client
	nodes []nodeState // by endpoint

	mu         sync.Mutex
	avgLatency time.Duration // a moving average over the calls; 0 before the first
	credit     int           // the number of calls since a stuck one was last hedged
}

type nodeState struct {
	activity  atomic.Uint64 // counts the node's handshakes and responses
	probing   chan struct{} // a lock, so that concurrent calls share one probe
	hungUntil uint64        // the node counts as hung while activity is below this; probing guards it
}

func newDetector(c *Client) *detector {
	d := &detector{c: c, nodes: make([]nodeState, len(c.endpoints))}
	for i := range d.nodes {
		d.nodes[i].probing = make(chan struct{}, 1)
	}
	return d
}

// trace returns hooks that note the progress of a try, and count it as activity of its node.
func (d *detector) trace(f *runningTry) *httptrace.ClientTrace {
	activity := &d.nodes[f.index].activity
	return &httptrace.ClientTrace{
		GotConn: func(conn httptrace.GotConnInfo) {
			f.connected.Store(true)
			if !conn.Reused {
				activity.Add(1)
			}
		},
		GotFirstResponseByte: func() {
			f.responding.Store(true)
			activity.Add(1)
		},
	}
}

// observeLatency adds a call that got its final response to the average latency and to the budget for hedges.
func (d *detector) observeLatency(took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	took = min(took, maxSuspectDelay)
	d.avgLatency = cmp.Or(d.avgLatency, took)
	d.avgLatency += (took - d.avgLatency) / 8
	d.credit = min(d.credit+1, callsPerHedge)
}

func (d *detector) suspectDelay() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.avgLatency == 0 {
		return initialSuspectDelay
	}
	return min(max(2*d.avgLatency, minSuspectDelay), maxSuspectDelay)
}

func (d *detector) isNew() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.avgLatency == 0
}

// spendCredit reports whether the budget allows the hedge of a stuck call.
func (d *detector) spendCredit() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.credit < callsPerHedge {
		return false
	}
	d.credit = 0
	return true
}

// watch waits until one of the other endpoints is more likely to serve q than the endpoint of f, and returns it. It
// checks at growing intervals, and returns false when ctx ends or q can no longer go to another node.
func (d *detector) watch(ctx context.Context, q *call, f *runningTry, others []uint32) (uint32, bool) {
	node := &d.nodes[f.index]
	for wait := d.suspectDelay(); ; wait *= 2 {
		activity := node.activity.Load()
		silent := func() bool { return node.activity.Load() == activity }
		if !sleep.For(ctx, wait) || f.connected.Load() && !q.mayOverlap {
			return 0, false
		}
		if f.connected.Load() && d.isNew() {
			continue // The node has just answered a handshake, and many programs may be starting together.
		}
		if index, ok := d.replaceIfHung(ctx, q, f, others, wait, silent); ok {
			return index, true
		}
		transfers := len(q.body) > smallBody || f.responding.Load() // A second try would take half of a slow link.
		stuck := !transfers && time.Since(f.began) >= stuckFactor*d.suspectDelay()
		if stuck && ctx.Err() == nil && d.spendCredit() {
			if index, _, ok := d.findReady(ctx, q, others, func() bool { return true }); ok {
				return index, true
			}
		}
	}
}

// replaceIfHung returns a node that answers a probe while the node of f stays silent. Later calls begin at that node.
func (d *detector) replaceIfHung(
	ctx context.Context, q *call, f *runningTry, others []uint32, wait time.Duration, silent func() bool,
) (uint32, bool) {
	node := &d.nodes[f.index]
	select {
	case node.probing <- struct{}{}:
		defer func() { <-node.probing }()
	case <-ctx.Done():
		return 0, false
	}
	if !silent() {
		return 0, false
	}
	activity := node.activity.Load()
	current := d.c.preferred.Load()
	if activity < node.hungUntil && slices.Contains(others, current) { // Another call has already found the node hung.
		return current, true
	}
	if f.connected.Load() { // Otherwise the handshake is the probe.
		ctx, cancel := context.WithCancel(ctx)
		var probe sync.WaitGroup
		defer probe.Wait()
		defer cancel()
		probe.Go(func() { _ = d.probe(ctx, f.index, "/livez") }) // Any response ends the silence.
		sleep.For(ctx, wait/2)
	}
	index, took, ok := d.findReady(ctx, q, others, silent)
	if !ok || !sleep.For(ctx, silenceFactor*took) || !silent() {
		return 0, false
	}
	node.hungUntil = activity + 1
	d.c.preferred.Store(index)
	return index, true
}

// findReady returns the first of the nodes that is ready to serve q, and how long its probe took. Each node gets twice
// the timeout of the one before, so that a busy cluster gets few probes.
func (d *detector) findReady(
	ctx context.Context, q *call, nodes []uint32, needed func() bool,
) (index uint32, took time.Duration, ok bool) {
	route := "/readyz?for=write"
	if q.read {
		route = "/readyz?for=read"
	}
	timeout := probeTimeout
	for _, index := range nodes {
		if ctx.Err() != nil || !needed() {
			break
		}
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, timeout)
		err := d.probe(limited, index, route)
		cancel()
		if err == nil {
			return index, time.Since(began), true
		}
		timeout = min(2*timeout, d.c.cfg.AttemptTimeout)
	}
	return 0, 0, false
}

// probe requests a health route, which needs no token.
func (d *detector) probe(ctx context.Context, index uint32, route string) *dsv.Error {
	q := newReadCall("probe", http.MethodGet, "", route)
	q.header.Set("User-Agent", d.c.userAgent())
	return d.c.tryAt(httptrace.WithClientTrace(ctx, d.trace(&runningTry{index: index})), *q, index).err
}
