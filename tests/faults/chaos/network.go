package main

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv/tests/kit/netns"
)

// link is the way of packets from one machine to another, in one direction.
type link struct {
	loss, twice   float64 // shares of the packets
	delay, jitter time.Duration

	// tamper sees each segment of TCP. It returns what the receiver gets in its place, and what the sender gets.
	tamper func(segment) (on, back []byte)
}

// network is machines, and the router between them. They are called "n1", "k1", "b1" and so on.
// The namespace of this process is the machine of the clients, and its links are always good.
type network struct {
	machines []*netns.Machine // by the last byte of their address, less one
	links    atomic.Pointer[func(from, to string) link]
}

func address(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}) }

// newNetwork takes the wire of the clients, which has the address 0.
func newNetwork(clients *os.File, names ...string) (*network, error) {
	n := &network{machines: []*netns.Machine{{Wire: clients}}}
	for _, name := range names {
		m, err := netns.New(name, address(len(n.machines)))
		if err != nil {
			n.close()
			return nil, err
		}
		n.machines = append(n.machines, m)
	}
	for _, m := range n.machines {
		go n.route(m)
	}
	return n, nil
}

func (n *network) close() {
	for _, m := range n.machines {
		m.Close()
	}
}

// machine is cluster.Options.Machine.
func (n *network) machine(name string) (host string, start func(*exec.Cmd) error) {
	i := slices.IndexFunc(n.machines, func(m *netns.Machine) bool { return m.Name == name })
	return address(i).String(), func(cmd *exec.Cmd) error { return n.machines[i].Do(cmd.Start) }
}

// set has links say what becomes of each packet, until end. Several goroutines call it at once.
func (n *network) set(links func(from, to string) link) (end func()) {
	n.links.Store(&links)
	return func() { n.links.Store(nil) }
}

// route passes on what one machine sends.
func (n *network) route(from *netns.Machine) {
	for b := make([]byte, netns.MTU); ; {
		size, err := from.Wire.Read(b)
		if err != nil {
			return
		}
		packet, at := b[:size], int(b[19])-1
		if packet[0] != plainIPv4 || at < 0 || at >= len(n.machines) {
			continue
		}
		to, l := n.machines[at], link{}
		if links := n.links.Load(); links != nil && from.Name != "" && to.Name != "" {
			l = (*links)(from.Name, to.Name)
		}
		if l.tamper != nil && packet[9] == unix.IPPROTO_TCP {
			var back []byte
			packet, back = l.tamper(segment(packet))
			deliver(from, back, 0)
		}
		if rand.Float64() < l.loss {
			continue
		}
		deliver(to, packet, l.delay+rand.N(l.jitter+1))
		if rand.Float64() < l.twice {
			deliver(to, packet, l.delay+rand.N(l.jitter+1))
		}
	}
}

// deliver has a packet arrive at a machine; nil is none.
func deliver(m *netns.Machine, packet []byte, after time.Duration) {
	if after > 0 {
		packet = slices.Clone(packet)
		time.AfterFunc(after, func() { deliver(m, packet, 0) })
	} else if packet != nil {
		_, _ = m.Wire.Write(packet)
	}
}

// plainIPv4 is the first byte of a packet whose header has 20 bytes (RFC 791).
const plainIPv4 = 0x45

// segment is such a packet with TCP in it (RFC 9293).
type segment []byte

// Flags of a segment.
const (
	fin = 1
	syn = 2
	rst = 4
	ack = 16
)

var be = binary.BigEndian

func (s segment) has(flag byte) bool { return s[33]&flag != 0 }
func (s segment) seq() uint32        { return be.Uint32(s[24:]) }
func (s segment) acks() uint32       { return be.Uint32(s[28:]) }
func (s segment) data() int          { return len(s) - 20 - 4*int(s[32]>>4) }

// way has the addresses and ports of a segment. wayBack has those of an answer.
func (s segment) way() string { return string(s[12:24]) }
func (s segment) wayBack() string {
	return string(slices.Concat(s[16:20], s[12:16], s[22:24], s[20:22]))
}

// answer is a segment without data that the sender of s takes for the next one of its receiver.
func (s segment) answer(flags byte) []byte {
	return forge(s.wayBack(), s.acks(), s.seq()+uint32(s.data()), flags)
}

func forge(way string, seq, acks uint32, flags byte) []byte {
	b := append([]byte{plainIPv4, 0, 0, 40, 0, 0, 0, 0, 64, unix.IPPROTO_TCP, 0, 0}, way...)
	b = append(be.AppendUint32(be.AppendUint32(b, seq), acks), 5<<4, flags, 0xff, 0xff, 0, 0, 0, 0)
	be.PutUint16(b[10:], checksum(0, b[:20]))
	be.PutUint16(b[36:], checksum(unix.IPPROTO_TCP+20, b[12:]))
	return b
}

// checksum is that of RFC 1071, for an even number of bytes.
func checksum(sum uint32, b []byte) uint16 {
	for pair := range slices.Chunk(b, 2) {
		sum += uint32(be.Uint16(pair))
	}
	sum = sum>>16 + sum&0xffff
	return ^uint16(sum + sum>>16)
}
