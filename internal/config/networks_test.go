package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestProxiesAreAddressesOrRanges(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.4.7":       "",
		"2001:db8::/64":  "",
		"lb.example.com": "neither an IP address",
		"0.0.0.0/0":      "every client",
		"10.0.4.7/24":    "ambiguous",
		"192.0.2.0/24":   "overlaps",
	} {
		api := APIConfig{ProxyProtocolFrom: Networks{"192.0.2.1"}, ForwardedForFrom: Networks{text}}
		f := new(Faults)
		checkProxies(f, "api.forwarded_for_from", api.ForwardedForFrom)
		checkProxiesApart(f, api)
		if err := f.Err("dsv.yaml", ""); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
