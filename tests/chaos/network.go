package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/sleep"
)

// link is the way from one process to another, in one direction.
type link struct {
	cut   bool // datagrams are lost; the bytes of a connection wait, as TCP sends them again
	delay time.Duration

	hangUp bool // a new connection is accepted, and closed after its first bytes
}

// network stands before every port that the processes use among themselves. They are called
// "n1", "k1" and "broker"; any other process is "".
type network struct {
	ctx  context.Context
	stop context.CancelFunc

	mu      sync.Mutex
	links   func(from, to string) link // nil: all is well
	changed chan struct{}              // closed when links changes
	pid     func(node int) int
	conns   map[*connection]bool
	gossip  map[string]gossipPort // by where the node listens
}

// gossipPort is the port of a node that the others know.
type gossipPort struct {
	who string
	net.PacketConn
}

func newNetwork() *network {
	n := &network{changed: make(chan struct{}), conns: map[*connection]bool{}, gossip: map[string]gossipPort{}}
	n.ctx, n.stop = context.WithCancel(context.Background())
	return n
}

func (n *network) close() { n.stop() }

func (n *network) set(links func(from, to string) link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.changed)
	n.links, n.changed = links, make(chan struct{})
}

func (n *network) link(from, to string) (link, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.links == nil || from == "" || to == "" {
		return link{}, n.changed
	}
	return n.links(from, to), n.changed
}

func (n *network) connections() []*connection {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.conns))
}

// front is cluster.Options.Front.
func (n *network) front(what, dialled, listens string) error {
	who, port, _ := strings.Cut(what, " ")
	l, err := net.Listen("tcp", dialled)
	if err != nil {
		return err
	}
	context.AfterFunc(n.ctx, func() { _ = l.Close() })
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			go n.connect(in, who, listens)
		}
	}()
	if port != "gossip" {
		return nil
	}
	to, err := net.ResolveUDPAddr("udp", listens)
	if err != nil {
		return err
	}
	u, err := net.ListenPacket("udp", dialled)
	if err != nil {
		return err
	}
	context.AfterFunc(n.ctx, func() { _ = u.Close() })
	n.mu.Lock()
	defer n.mu.Unlock()
	n.gossip[listens] = gossipPort{who, u}
	go n.datagrams(u, who, to)
	return nil
}

// datagrams are passed on from the known port of their sender, so that answers come this way too.
func (n *network) datagrams(u net.PacketConn, who string, to net.Addr) {
	for b := make([]byte, 1<<16); ; {
		size, from, err := u.ReadFrom(b)
		if err != nil {
			return
		}
		n.mu.Lock()
		sender, known := n.gossip[from.String()]
		n.mu.Unlock()
		if l, _ := n.link(sender.who, who); known && !l.cut {
			packet := slices.Clone(b[:size])
			time.AfterFunc(l.delay, func() { _, _ = sender.WriteTo(packet, to) })
		}
	}
}

// connection has two ends: 0 has dialled, and 1 listens.
type connection struct {
	who   [2]string
	ends  [2]net.Conn
	ctx   context.Context
	close context.CancelFunc
	half  atomic.Bool
}

// halfOpen closes one end, and leaves the other open until close.
func (c *connection) halfOpen(end int) {
	c.half.Store(true)
	_ = c.ends[end].Close()
}

func (n *network) connect(in net.Conn, who, listens string) {
	defer func() { _ = in.Close() }()
	out, err := net.Dial("tcp", listens)
	if err != nil {
		return
	}
	defer func() { _ = out.Close() }()
	c := &connection{who: [2]string{n.dialler(in), who}, ends: [2]net.Conn{in, out}}
	if l, _ := n.link(c.who[0], who); l.hangUp {
		_, _ = in.Read(make([]byte, 1<<16)) // bytes that are not read would turn the end into a reset
		return
	}
	c.ctx, c.close = context.WithCancel(n.ctx)
	n.mu.Lock()
	n.conns[c] = true
	n.mu.Unlock()
	go n.carry(c, 0, 1)
	go n.carry(c, 1, 0)
	<-c.ctx.Done()
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c)
}

// carry passes on one direction of a connection. Its end takes the same way as its bytes.
func (n *network) carry(c *connection, from, to int) {
	type piece struct {
		bytes []byte // none is the end
		due   time.Time
	}
	queue := make(chan piece, 256)
	go func() {
		defer close(queue)
		for b := make([]byte, 32<<10); ; {
			size, _ := c.ends[from].Read(b)
			l, _ := n.link(c.who[from], c.who[to])
			queue <- piece{slices.Clone(b[:size]), time.Now().Add(l.delay)}
			if size == 0 {
				return
			}
		}
	}()
	for p := range queue {
		if wait := time.Until(p.due); wait > 0 {
			sleep.For(c.ctx, wait)
		}
		for l, changed := n.link(c.who[from], c.who[to]); l.cut && c.ctx.Err() == nil; l, changed = n.link(c.who[from], c.who[to]) {
			select {
			case <-changed:
			case <-c.ctx.Done():
			}
		}
		if c.half.Load() || c.ctx.Err() != nil {
			continue
		}
		// After a write that fails, the other direction finds the end.
		if _, _ = c.ends[to].Write(p.bytes); len(p.bytes) == 0 {
			c.close()
		}
	}
}

// watch tells the network the processes of the nodes. It closes all connections, because it does
// not know who made them.
func (n *network) watch(pid func(node int) int) error {
	if _, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/0", pid(0))); errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("to cut links this must see whose a socket is, and nodes show that to root alone: %w", err)
	}
	n.mu.Lock()
	n.pid = pid
	n.mu.Unlock()
	for _, c := range n.connections() {
		c.close()
	}
	return nil
}

// dialler is the node that has the other end of a connection. All come from one address, so it asks the kernel.
func (n *network) dialler(in net.Conn) string {
	n.mu.Lock()
	pid := n.pid
	n.mu.Unlock()
	if pid == nil {
		return ""
	}
	socket := socketOf(in.RemoteAddr().(*net.TCPAddr), in.LocalAddr().(*net.TCPAddr))
	for i := 0; i < nodes && socket != ""; i++ {
		dir := fmt.Sprintf("/proc/%d/fd/", pid(i))
		files, _ := os.ReadDir(dir)
		for _, f := range files {
			if target, _ := os.Readlink(dir + f.Name()); target == socket {
				return name(i)
			}
		}
	}
	return ""
}
