package keeper

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
)

// memNet is a network in memory.
type memNet struct {
	mu        sync.Mutex
	listeners map[string]*memListener
	latency   func() time.Duration                             // of one write; nil: none
	wrap      func(id dsv.NodeID, h http.Handler) http.Handler // around a keeper's routes; nil: none
}

func newMemNet() *memNet { return &memNet{listeners: map[string]*memListener{}} }

type memListener struct {
	net  *memNet
	addr string
	in   chan net.Conn
	done chan struct{}
	once sync.Once
}

func (n *memNet) listen(addr string) *memListener {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &memListener{net: n, addr: addr, in: make(chan net.Conn), done: make(chan struct{})}
	n.listeners[addr] = l
	return l
}

func (l *memListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.in:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *memListener) Close() error {
	l.once.Do(func() {
		close(l.done)
		l.net.mu.Lock()
		defer l.net.mu.Unlock()
		if l.net.listeners[l.addr] == l {
			delete(l.net.listeners, l.addr)
		}
	})
	return nil
}

func (l *memListener) Addr() net.Addr { return memAddr(l.addr) }

type memAddr string

func (memAddr) Network() string  { return "mem" }
func (a memAddr) String() string { return string(a) }

func (n *memNet) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	addr = strings.TrimSuffix(addr, ":80")
	n.mu.Lock()
	l, latency := n.listeners[addr], n.latency
	n.mu.Unlock()
	if l == nil {
		return nil, errors.New("connection refused")
	}
	a, b := net.Pipe()
	if latency != nil {
		a, b = slow(a, latency), slow(b, latency)
	}
	select {
	case l.in <- b:
		return a, nil
	case <-l.done:
		return nil, errors.New("connection refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// slowConn delivers what is written later, in order, also what was written
// before it was closed: who gave up waiting cannot take back what is under way.
type slowConn struct {
	net.Conn
	latency func() time.Duration
	out     chan []byte // nil: close
	closed  *atomic.Bool
}

func slow(c net.Conn, latency func() time.Duration) net.Conn {
	s := slowConn{c, latency, make(chan []byte, 1000), new(atomic.Bool)}
	go func() {
		for b := range s.out {
			if b == nil {
				_ = c.Close()
				return
			}
			time.Sleep(latency())
			if _, err := c.Write(b); err != nil {
				_ = c.Close()
				return
			}
		}
	}()
	return s
}

func (c slowConn) Write(b []byte) (int, error) {
	if c.closed.Load() {
		return 0, net.ErrClosed
	}
	c.out <- bytes.Clone(b)
	return len(b), nil
}

// Close wakes who reads here, but the other side sees it in its turn.
func (c slowConn) Close() error {
	if c.closed.CompareAndSwap(false, true) {
		c.out <- nil
	}
	return c.Conn.SetReadDeadline(time.Unix(1, 0))
}

// proc is a keeper process in a test.
type proc struct {
	*Server
	id   dsv.NodeID
	stop func() // like kill: memory is gone
}

func (n *memNet) start(t testing.TB, id dsv.NodeID) *proc {
	t.Helper()
	s, err := NewServer(ServerConfig{Listener: n.listen(string(id)), Insecure: true})
	if err != nil {
		t.Fatal(err)
	}
	if n.wrap != nil {
		s.http.Handler = n.wrap(id, s.http.Handler)
	}
	done := make(chan error, 1)
	ctx, cancel := context.WithCancel(context.Background())
	go func() { done <- s.Run(ctx) }()
	stop := sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("keeper %s: %v", id, err)
		}
	})
	t.Cleanup(stop)
	return &proc{s, id, stop}
}

func (p *proc) share(node string) []byte {
	a, _ := p.table.get(node)
	return a.body
}

// plant puts bytes into a keeper behind the back of its rules.
func (p *proc) plant(t testing.TB, node string, generation uint64, b []byte) {
	t.Helper()
	p.table.mu.Lock()
	if r := p.table.rows[node]; r != nil {
		r.generation, r.claimed = 0, 0
	}
	p.table.mu.Unlock()
	if _, err := p.table.put(node, generation, "", b); err != nil {
		t.Fatal(err)
	}
}

// shareOf is the share of s that is due to one of the keepers k1 to k3.
func shareOf(s *split, i int) []byte {
	return s.share(ShareIndex([]dsv.NodeID{"k1", "k2", "k3"}[i]))
}

// world is a network with three keepers, k1 to k3.
type world struct {
	*memNet
	t    *testing.T
	k    []*proc
	logs *logBuffer
}

func newWorld(t *testing.T) *world {
	w := &world{memNet: newMemNet(), t: t, logs: &logBuffer{}}
	for _, id := range []dsv.NodeID{"k1", "k2", "k3"} {
		w.k = append(w.k, w.start(t, id))
	}
	return w
}

// places counts the keepers that hold each share of node n1.
func (w *world) places() map[byte]int {
	xs := map[byte]int{}
	for _, k := range w.k {
		shares, err := decodeShares(k.share("n1"))
		if err == nil {
			xs[shares[0].x]++
		}
	}
	return xs
}

func (w *world) restart(i int) {
	w.k[i].stop()
	w.k[i] = w.start(w.t, w.k[i].id)
}

func at(id dsv.NodeID, addr string) dsv.KeeperAddress {
	return dsv.KeeperAddress{Keeper: id, Addr: addr}
}

type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// noRivalActive goes on far longer than any test.
var noRivalActive = BootstrapLimits{Timeout: 10000 * attemptTimeout, Attempts: 10000}

func (w *world) client(node dsv.NodeID) *Client {
	w.t.Helper()
	c, err := NewClient(ClientConfig{
		Cluster: "c1", Node: node, Threshold: 2, Dial: w.dial, Insecure: true,
		Keepers: []dsv.KeeperAddress{at("k3", "k3"), at("k1", "k1"), at("k2", "k2")},
		Logger:  textLogger(w.logs), Bootstrap: noRivalActive,
	})
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(c.Close)
	return c
}

// margin is how many keepers may be lost before a restart of the node leaves it
// sealed.
func margin(c *Client) int {
	n := -c.cfg.Threshold
	for _, s := range c.Status() {
		if s.Reachable && s.Holds && s.Problem == "" {
			n++
		}
	}
	return n
}

// obtain waits for a root key for up to an hour of the bubble's time.
func (w *world) obtain(c *Client, opt ObtainOptions) (root *Root, fresh bool) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	root, fresh, err := c.Obtain(ctx, opt)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(root.Wipe)
	return root, fresh
}

// sealed demands that no root key is had within d.
func (w *world) sealed(c *Client, opt ObtainOptions, d time.Duration) error {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	_, _, err := c.Obtain(ctx, opt)
	if dsv.CodeOf(err) != dsv.CodeSealed || dsv.KindOf(err) != dsv.KindUnavailable || !errors.Is(err, context.DeadlineExceeded) {
		w.t.Fatalf("not sealed: %v", err)
	}
	return err
}

// bootstrapping makes the root key of node n1 and returns it with its three shares.
func (w *world) bootstrapping() (Check, dsv.Secret, [][]byte) {
	w.t.Helper()
	c := w.client("n1")
	root, fresh := w.obtain(c, ObtainOptions{NewDirectory: true})
	if !fresh {
		w.t.Fatal("the key is not new")
	}
	c.Close()
	var shares [][]byte
	for _, k := range w.k {
		shares = append(shares, k.share("n1"))
	}
	return root.Check(), root.Derive("test"), shares
}

func (w *world) old(check Check) ObtainOptions { return ObtainOptions{Known: &check} }

// run runs Run until stop is called.
func (w *world) run(c *Client) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.Run(ctx)
	}()
	stop = sync.OnceFunc(func() {
		cancel()
		<-done
	})
	w.t.Cleanup(stop)
	return stop
}

// problem is what Status says of a keeper.
func problem(c *Client, id dsv.NodeID) string {
	for _, s := range c.Status() {
		if s.Keeper == id {
			return s.Problem
		}
	}
	return "no such keeper"
}

func wantProblem(t testing.TB, c *Client, id dsv.NodeID, part string) {
	t.Helper()
	if got := problem(c, id); part == "" && got != "" || !strings.Contains(got, part) {
		t.Errorf("keeper %s: problem %q, want %q", id, got, part)
	}
}

// bubble runs f with a clock of its own; every goroutine f starts must end.
func bubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, f)
}

func clone(list [][]byte) [][]byte {
	out := slices.Clone(list)
	for i, b := range out {
		out[i] = bytes.Clone(b)
	}
	return out
}

func randomBelow(r *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(d)))
}

func textLogger(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelDebug}))
}
