// Package address checks the network addresses in a configuration. Its errors follow the name of a key or a flag.
package address

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// CheckDial checks that others can dial address, which needs both a host and a port.
func CheckDial(address string) error {
	host, err := hostOf(address, "host:port")
	if err != nil {
		return err
	}
	if host == "" {
		return fmt.Errorf("%q must be host:port", address)
	}
	if ip, _ := netip.ParseAddr(host); ip.IsUnspecified() {
		return fmt.Errorf("%q is every interface: give an address that others can dial", address)
	}
	return nil
}

// CheckListen checks an address to listen on, in which an empty host means every interface.
func CheckListen(address string) error {
	_, err := hostOf(address, ":port or address:port")
	return err
}

// hostOf checks the port of address, and the host if there is one. Its errors show form as the expected syntax.
func hostOf(address, form string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	switch {
	case address == "":
		return "", fmt.Errorf("is missing: use %s", form)
	case err != nil, host != "" && !IsHost(host):
		return "", fmt.Errorf("%q must be %s", address, form)
	case !isPort(port):
		return "", fmt.Errorf("%q must have a port of 1 to 65535", address)
	}
	return host, nil
}

// isPort reports whether text is a port number without a sign or leading zeros.
func isPort(text string) bool {
	n, _ := strconv.Atoi(text)
	return n >= 1 && n <= 65535 && strconv.Itoa(n) == text
}

// Overlap reports whether two listeners would compete for one port.
func Overlap(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil || portA != portB {
		return false
	}
	return hostA == hostB || everyInterface(hostA) || everyInterface(hostB)
}

// everyInterface reports whether a listener on host accepts connections on all interfaces.
func everyInterface(host string) bool {
	return host == "" || host == "0.0.0.0" || host == "::"
}

// IsLoopback reports whether only this machine can reach address.
func IsLoopback(address string) bool {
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
	if host, port, err := net.SplitHostPort(listen); err == nil && everyInterface(host) {
		return net.JoinHostPort("localhost", port)
	}
	return listen
}
