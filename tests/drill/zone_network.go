package main

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv/tests/kafka"
	"github.com/dsvault/dsv/tests/kit/netns"
)

// isolatedVar is set for a drill that has a network namespace of its own. Its value is the folder of the programs.
const isolatedVar = "DSV_DRILL_ISOLATED"

// withNamespaces are the drills that use a zoneNetwork.
var withNamespaces = []string{"zone", "failover"}

// playIsolated plays a drill in a process that cannot reach the network of this machine.
func playIsolated(ctx context.Context, bin, name string) error {
	if err := kafka.Fetch(ctx); err != nil {
		return err
	}
	return netns.RunSelf(ctx, isolatedVar+"="+bin, "-layouts", *layoutNames, "-faults", *faultNames, "-soak", soak.String(), name)
}

// zoneNetwork routes packets between the clients, who are in the namespace of this process, and a machine per zone.
type zoneNetwork struct {
	machines []*netns.Machine // the clients first
	cutOff   atomic.Pointer[netns.Machine]
	cutLink  atomic.Pointer[link]
	routers  sync.WaitGroup
}

// link is the way from a machine to one port of another.
type link struct {
	from *netns.Machine
	to   netip.AddrPort
}

// hostAddress returns the address of machine i.
func hostAddress(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 78, 0, byte(i + 1)}) }

// open makes the machines. The caller closes the network even after an error.
func (n *zoneNetwork) open(zones int) error {
	if addresses, err := net.InterfaceAddrs(); err != nil || len(addresses) > 0 {
		return errors.Join(err, errors.New("the drill is not in a new network namespace: unset "+isolatedVar))
	}
	wire, err := netns.PlugIn(hostAddress(0))
	if err != nil {
		return err
	}
	n.machines = []*netns.Machine{{Wire: wire}}
	for zone := range zones {
		m, err := netns.New(zoneName(zone), hostAddress(zone+1))
		if err != nil {
			return err
		}
		n.machines = append(n.machines, m)
	}
	for _, m := range n.machines {
		n.routers.Go(func() { n.route(m) })
	}
	return nil
}

func (n *zoneNetwork) machine(zone int) *netns.Machine { return n.machines[zone+1] }

// route passes on the IPv4 packets of one machine until it is closed. A split drops them without a word.
func (n *zoneNetwork) route(from *netns.Machine) {
	const headerSize = 20 // The header ends with the destination.
	packet := make([]byte, netns.MTU)
	for {
		size, err := from.Wire.Read(packet)
		if err != nil {
			return
		}
		if size < headerSize+4 || packet[0]>>4 != 4 {
			continue
		}
		destination := netip.AddrFrom4([4]byte(packet[headerSize-4:]))
		port := binary.BigEndian.Uint16(packet[headerSize+2:]) // TCP and UDP begin with the two ports.
		if cut := n.cutLink.Load(); cut != nil && *cut == (link{from, netip.AddrPortFrom(destination, port)}) {
			continue
		}
		cutOff := n.cutOff.Load()
		for i, to := range n.machines {
			if hostAddress(i) == destination && from != cutOff && to != cutOff {
				_, _ = to.Wire.Write(packet[:size])
			}
		}
	}
}

func (n *zoneNetwork) close() {
	for _, m := range n.machines {
		m.Close()
	}
	n.routers.Wait()
}
