package dev

import (
	"errors"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strconv"
	"syscall"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// loopback is the only address that this package listens on.
const loopback = "127.0.0.1"

// onLoopback returns the port of an address, on loopback.
func onLoopback(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return net.JoinHostPort(loopback, port)
}

func atPort(port int) string { return net.JoinHostPort(loopback, strconv.Itoa(port)) }

// newTopology returns the topology of a new cluster.
func newTopology(firstPort int) (setup.Topology, error) {
	t := setup.Topology{Cluster: config.ClusterConfig{Name: "dev"}, Log: config.LogConfig{TLS: true}}
	t.Log.Partitions = config.Default().Log.Partitions // A program that is tried here must not count on one partition.
	t.Audience = dsv.SharedAudience                    // A trial needs no setting to log in.
	ports, err := portsFrom(firstPort, 3*Nodes+Keepers+1)
	if err != nil {
		return t, err
	}
	for i := range Nodes {
		t.Nodes = append(t.Nodes, setup.Node{ID: dsv.NodeID("n" + strconv.Itoa(i+1)), Host: loopback, Names: []string{"localhost"},
			Ports: setup.Ports{API: ports[3*i], Peer: ports[3*i+1], Gossip: ports[3*i+2]}})
	}
	for i := range Keepers {
		t.Keepers.Keepers = append(t.Keepers.Keepers, dsv.KeeperAddress{Keeper: dsv.NodeID("k" + strconv.Itoa(i+1)), Addr: atPort(ports[3*Nodes+i])})
	}
	t.Log.Brokers = []string{atPort(ports[3*Nodes+Keepers])}
	return t, nil
}

// portsFrom returns n ports on loopback: the block from first on, or free ones if first is 0.
func portsFrom(first, n int) (ports []int, err error) {
	if first <= 0 {
		return FreePorts(n)
	}
	for p := first; p < first+n; p++ {
		l, err := net.Listen("tcp", atPort(p))
		if err != nil { // Fail now, before the port is written into the cluster's files.
			return nil, err
		}
		_ = l.Close()
		ports = append(ports, p)
	}
	return ports, nil
}

// FreePorts returns n ports from 10000 to 27999 that ClaimPort has accepted. They lie below the range from which the
// kernel takes the ports of outgoing connections (32768 on, by default). In that range an outgoing connection could
// take a port before its listener starts.
func FreePorts(n int) ([]int, error) {
	const first, last = 10000, 28000
	out := make([]int, 0, n)
	for range 100 * n {
		p := first + rand.IntN(last-first)
		if slices.Contains(out, p) || !ClaimPort(p) {
			continue
		}
		if out = append(out, p); len(out) == n {
			return out, nil
		}
	}
	return nil, errors.New("no free ports")
}

// ClaimPort reports whether one can listen on a port, on every address, by TCP and by UDP. On Linux it also reserves
// the port against other calls of ClaimPort until this process exits, even while nothing listens there. It does so by
// binding an abstract Unix socket that is named after the port.
func ClaimPort(port int) bool {
	if runtime.GOOS == "linux" {
		fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM, 0)
		if err != nil {
			return false
		}
		if syscall.CloseOnExec(fd); syscall.Bind(fd, &syscall.SockaddrUnix{Name: "@dsv-port-" + strconv.Itoa(port)}) != nil {
			_ = syscall.Close(fd)
			return false
		}
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{Port: port})
	if err != nil {
		return false
	}
	u, err := net.ListenUDP("udp", &net.UDPAddr{Port: port})
	if err == nil {
		err = u.Close()
	}
	return l.Close() == nil && err == nil
}
