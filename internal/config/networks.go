package config

import (
	"fmt"
	"net/netip"
)

// Networks lists IP addresses, and ranges such as 10.0.4.0/24.
type Networks []string

// Prefixes returns the entries that are well-formed, which after Config.Check are all.
func (n Networks) Prefixes() (prefixes []netip.Prefix) {
	for _, text := range n {
		if p, err := parseNetwork(text); err == nil {
			prefixes = append(prefixes, p)
		}
	}
	return prefixes
}

func parseNetwork(text string) (netip.Prefix, error) {
	if ip, err := netip.ParseAddr(text); err == nil {
		return ip.Unmap().Prefix(ip.Unmap().BitLen())
	}
	return netip.ParsePrefix(text)
}

// checkProxies refuses a list of load balancers that has anything but their addresses.
func checkProxies(f *Faults, key string, proxies Networks) {
	for i, text := range proxies {
		entry := fmt.Sprintf("%s[%d]", key, i)
		switch p, err := parseNetwork(text); {
		case err != nil || p.Addr().Is4In6():
			f.Add(entry, "%q is neither an IP address nor a range like 10.0.4.0/24", text)
		case p.Bits() == 0:
			f.Add(entry, "%q would let every client choose its address: name only the load balancers", text)
		case p != p.Masked():
			f.Add(entry, "%q is ambiguous: write %s for one balancer, or %s for all of that range", text, p.Addr(), p.Masked())
		}
	}
}

// checkProxiesApart refuses a balancer that is in both lists. It would pass a client's own header on in one of them.
func checkProxiesApart(f *Faults, api APIConfig) {
	for _, a := range api.ProxyProtocolFrom.Prefixes() {
		for _, b := range api.ForwardedForFrom.Prefixes() {
			if a.Overlaps(b) {
				f.Add("api.forwarded_for_from", "%s overlaps %s in api.proxy_protocol_from: name each balancer in only one of them", b, a)
			}
		}
	}
}
