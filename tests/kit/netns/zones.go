package netns

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"
)

// Zones routes packets between this process and a machine for each zone.
type Zones struct {
	// RoundTrip is the time between any two zones, and is set before Open. This process is near to all of them.
	RoundTrip time.Duration
	// The packets of CutOff and of CutLink are dropped silently.
	CutOff  atomic.Pointer[Machine]
	CutLink atomic.Pointer[Link]

	machines []*Machine // this process first
	routers  sync.WaitGroup
}

// Link is the way from a machine to one port of another.
type Link struct {
	From *Machine
	To   netip.AddrPort
}

// delayed is a packet on its way between two zones.
type delayed struct {
	packet []byte
	to     *Machine
	due    time.Time
}

// maxDelayed is how many packets of one zone can be on their way.
const maxDelayed = 1 << 14

// hostAddress returns the address of machine i.
func hostAddress(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 78, 0, byte(i + 1)}) }

// Open makes the machines, in a process that RunSelf has started. The caller calls Close even after an error.
func (z *Zones) Open(zones int) error {
	if addresses, err := net.InterfaceAddrs(); err != nil || len(addresses) > 0 {
		return errors.Join(err, errors.New("this process is not in a new network namespace"))
	}
	wire, err := PlugIn(hostAddress(0))
	if err != nil {
		return err
	}
	z.machines = []*Machine{{Wire: wire}}
	for zone := range zones {
		m, err := New(fmt.Sprintf("zone %c", 'a'+zone), hostAddress(zone+1))
		if err != nil {
			return err
		}
		z.machines = append(z.machines, m)
	}
	for _, m := range z.machines {
		line := make(chan delayed, maxDelayed)
		z.routers.Go(func() { z.route(m, line) })
		z.routers.Go(func() { deliver(line) })
	}
	return nil
}

// Machine returns the machine of a zone, counted from 0.
func (z *Zones) Machine(zone int) *Machine { return z.machines[zone+1] }

// Host returns the address of a zone's machine, and a function that starts a process there.
func (z *Zones) Host(zone int) (address string, start func(*exec.Cmd) error) {
	return hostAddress(zone + 1).String(), func(cmd *exec.Cmd) error { return z.Machine(zone).Do(cmd.Start) }
}

// route passes on the IPv4 packets of one machine until it is closed.
func (z *Zones) route(from *Machine, line chan<- delayed) {
	defer close(line)
	packet := make([]byte, MTU)
	for {
		size, err := from.Wire.Read(packet)
		if err != nil {
			return
		}
		switch to := z.receiver(from, packet[:size]); {
		case to == nil:
		case z.RoundTrip == 0, from == z.machines[0], to == z.machines[0]:
			_, _ = to.Wire.Write(packet[:size])
		default:
			line <- delayed{bytes.Clone(packet[:size]), to, time.Now().Add(z.RoundTrip / 2)}
		}
	}
}

// receiver returns the machine that gets a packet, or nil.
func (z *Zones) receiver(from *Machine, packet []byte) *Machine {
	const headerSize = 20 // The header ends with the destination.
	if len(packet) < headerSize+4 || packet[0]>>4 != 4 {
		return nil
	}
	destination := netip.AddrFrom4([4]byte(packet[headerSize-4:]))
	port := binary.BigEndian.Uint16(packet[headerSize+2:]) // TCP and UDP begin with the two ports.
	if cut := z.CutLink.Load(); cut != nil && *cut == (Link{from, netip.AddrPortFrom(destination, port)}) {
		return nil
	}
	cutOff := z.CutOff.Load()
	for i, to := range z.machines {
		if hostAddress(i) == destination && from != cutOff && to != cutOff {
			return to
		}
	}
	return nil
}

func deliver(line <-chan delayed) {
	for d := range line {
		time.Sleep(time.Until(d.due))
		_, _ = d.to.Wire.Write(d.packet)
	}
}

// Close removes the machines.
func (z *Zones) Close() {
	for _, m := range z.machines {
		m.Close()
	}
	z.routers.Wait()
}
