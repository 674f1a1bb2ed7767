package dev

import (
	"errors"
	"math/rand/v2"
	"net"
)

// FreePorts returns n ports from 10000 to 27999 that nobody listens on now, by TCP or UDP. They
// lie below the range from which the kernel takes the ports of outgoing connections (32768 on,
// by default). In that range an outgoing connection could take a port before its listener starts.
func FreePorts(n int) ([]int, error) {
	const first, last = 10000, 28000
	out := make([]int, 0, n)
	seen := map[int]bool{}
	for range 100 * n {
		p := first + rand.IntN(last-first)
		if seen[p] || !Free(p) {
			continue
		}
		seen[p] = true
		if out = append(out, p); len(out) == n {
			return out, nil
		}
	}
	return nil, errors.New("no free ports")
}

// Free reports whether one can listen on a port, on every address, by TCP and by UDP.
func Free(port int) bool {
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
