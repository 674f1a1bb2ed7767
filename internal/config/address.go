package config

import (
	"net"
	"net/netip"
	"strconv"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// checkDial checks that others can dial address, which needs both a host and a port. If seen is not nil, the
// address must not be in it, and is added with its path.
func checkDial(f *Faults, path, address string, seen map[string]string) {
	host := checkAddress(f, path, address, "host:port")
	if f.Has(path) {
		return
	}
	ip, _ := netip.ParseAddr(host)
	switch {
	case host == "":
		f.Add(path, "%q must be host:port", address)
	case ip.IsUnspecified():
		f.Add(path, "%q is every interface: give an address that others can dial", address)
	case seen[address] != "":
		f.Add(path, "%q is also %s: addresses must differ", address, seen[address])
	case seen != nil:
		seen[address] = path
	}
}

// checkListen checks an address to listen on, in which an empty host means every interface.
func checkListen(f *Faults, path, address string) {
	checkAddress(f, path, address, ":port or address:port")
}

// checkAddress checks the port of address, and the host if there is one, and returns the host. Its messages
// show form as the expected syntax.
func checkAddress(f *Faults, path, address, form string) string {
	host, port, err := net.SplitHostPort(address)
	switch {
	case address == "":
		f.Add(path, "is missing: use %s", form)
	case err != nil, host != "" && !IsHost(host):
		f.Add(path, "%q must be %s", address, form)
	case !isPort(port):
		f.Add(path, "%q must have a port of 1 to 65535", address)
	}
	return host
}

// isPort reports whether text is a port number without a sign or leading zeros.
func isPort(text string) bool {
	n, _ := strconv.Atoi(text)
	return n >= 1 && n <= 65535 && strconv.Itoa(n) == text
}

// overlap reports whether two listeners would compete for one port.
func overlap(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil || portA != portB {
		return false
	}
	return hostA == hostB || EveryInterface(hostA) || EveryInterface(hostB)
}

// EveryInterface reports whether a listener on host accepts connections on all interfaces.
func EveryInterface(host string) bool {
	return host == "" || host == "0.0.0.0" || host == "::"
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}

// dnsName matches labels of 1 to 63 characters with dots between them. No label begins or ends with a hyphen.
var dnsName = lazy.Regexp(`^\w([\w-]{0,61}\w)?(\.\w([\w-]{0,61}\w)?)*$`)

// IsHost reports whether host is a DNS name or an IP address.
func IsHost(host string) bool {
	// The limit of DNS also bounds the zone of an IPv6 address, which has none of its own.
	if len(host) > 253 {
		return false
	}
	_, err := netip.ParseAddr(host)
	return err == nil || dnsName().MatchString(host)
}

// Loopback returns the address at which this machine reaches its own listener.
func Loopback(listen string) string {
	if host, port, err := net.SplitHostPort(listen); err == nil && EveryInterface(host) {
		return net.JoinHostPort("localhost", port)
	}
	return listen
}
