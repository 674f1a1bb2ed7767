package memnet

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// MemberlistLinger is how long after Shutdown the last goroutine of a
// memberlist with default cadence ends. A bubble must outlive it.
const MemberlistLinger = 15 * time.Second

// transport is a listener that takes packets too.
type transport struct {
	*listener
	streams chan net.Conn
	opens   func() time.Time // see awaitOpen
}

// Transport carries a memberlist at addr, "ip:port". Streams are ordinary connections. Packets take no time unless
// DisturbPackets is on. They are lost on a cut link, at a full queue, and at an address where nobody listens.
func (n *Net) Transport(addr string) (memberlist.Transport, error) {
	l, err := n.Listen("mem", addr)
	if err != nil {
		return nil, err
	}
	t := &transport{listener: l.(*listener), streams: make(chan net.Conn, 64)}
	t.opens = sync.OnceValue(func() time.Time { return time.Now().Add(time.Microsecond) })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			select {
			case t.streams <- c:
			default:
				_ = c.Close()
			}
		}
	}()
	return t, nil
}

func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	host, port, err := net.SplitHostPort(t.addr)
	if err != nil {
		return nil, 0, err
	}
	p, err := strconv.Atoi(port)
	return net.ParseIP(host), p, err
}

// awaitOpen holds all input back until memberlist.Create has returned, as the real transport does: simulated time
// moves only then. A word about the node that came before its own would make it panic when it leaves.
func (t *transport) awaitOpen() { time.Sleep(time.Until(t.opens())) }

func (t *transport) PacketCh() <-chan *memberlist.Packet { t.awaitOpen(); return t.packets }
func (t *transport) StreamCh() <-chan net.Conn           { t.awaitOpen(); return t.streams }
func (t *transport) Shutdown() error                     { return t.Close() }

func (t *transport) WriteTo(b []byte, to string) (time.Time, error) {
	t.n.mu.Lock()
	defer t.n.mu.Unlock()
	now := time.Now()
	if t.closed {
		return now, net.ErrClosed
	}
	if t.n.Tap != nil {
		t.n.Tap(b)
	}
	l := t.n.listeners[to]
	if l == nil || t.n.link(hostOf(t.addr), hostOf(to)).cut {
		return now, nil
	}
	b = bytes.Clone(b)
	arrive := func() {
		select {
		case l.packets <- &memberlist.Packet{Buf: bytes.Clone(b), From: t.Addr(), Timestamp: time.Now()}:
		default:
		}
	}
	if t.n.maxPacketDelay == 0 {
		arrive()
		return now, nil
	}
	for range []int{0, 1, 1, 1, 2}[rand.N(5)] {
		time.AfterFunc(rand.N(t.n.maxPacketDelay), arrive)
	}
	return now, nil
}

// DisturbPackets drops a fifth of all packets, duplicates a fifth, and delays each by up to most, so that they overtake
// each other. Zero turns it off.
func (n *Net) DisturbPackets(most time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.maxPacketDelay = most
}

func (t *transport) DialTimeout(addr string, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return t.n.dial(ctx, hostOf(t.addr), addr)
}
