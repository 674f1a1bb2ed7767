package config

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

func parseWith(extra string) (Config, error) {
	return Parse([]byte(configtest.Good()+extra+"\n"), "/etc/dsv", nil)
}

func TestDeprecatedKeysWarn(t *testing.T) {
	for extra, want := range map[string][]string{
		"": nil,
		`api: {advertise: "vault1.example.com:8400"}`: {"api.advertise is deprecated: the node advertises members[0].api"},
		`api: {advertise: ""}`:                        {"api.advertise is deprecated"},
		`peer: {advertise: "10.0.0.1:8401"}`:          {"peer.advertise is deprecated: the node advertises members[0].peer"},
		`gossip: {advertise: "10.0.0.1:8402"}`:        {"gossip.advertise is deprecated"},
		`gossip: {join: ["10.0.0.2:8402"]}`:           {"gossip.join is deprecated"},
		`gossip: {join: ["10.0.0.2:8402", "x:1"]}`:    {"gossip.join is deprecated", `gossip.join[1] has no effect: "x:1"`},
		`repair: {deadline: 0s}`:                      {"repair.deadline is deprecated"},
		`repair: {scan_rate: 50}`:                     {"repair.scan_rate is deprecated and has no effect"},
		`limits: {staged_bytes: 4MiB}`:                {"limits.staged_bytes is 4MiB, but the node uses 8MiB"},
		`limits: {staged_bytes: 8MiB}`:                nil,
	} {
		c, err := parseWith(extra)
		if err != nil || len(c.Warnings) != len(want) {
			t.Errorf("%s: warnings %q, want %q: %v", extra, c.Warnings, want, err)
			continue
		}
		for i, warning := range c.Warnings {
			if !strings.HasPrefix(warning, want[i]) || len(warning) >= 200 {
				t.Errorf("%s: warning %q, want a short one that begins with %q", extra, warning, want[i])
			}
		}
	}
}

func TestDeprecatedKeysSetValues(t *testing.T) {
	c, err := parseWith("repair: {deadline: 2s}\nlimits: {staged_bytes: 5MiB}")
	if err != nil || c.Repair.Deadline != 2*time.Second || c.Limits.StagedBytes != 8<<20 {
		t.Errorf("repair %+v, limits %+v: %v", c.Repair, c.Limits, err)
	}
}

func TestDeprecatedKeyFaults(t *testing.T) {
	for extra, want := range map[string]string{
		`api: {advertise: "lb:443"}`:         `api.advertise: "lb:443" contradicts members[0].api ("vault1.example.com:8400")`,
		`peer: {advertise: "10.0.0.2:8401"}`: `peer.advertise: "10.0.0.2:8401" contradicts members[0].peer`,
		`gossip: {advertise: "10.0.0.1:1"}`:  `gossip.advertise: "10.0.0.1:1" contradicts members[0].gossip`,
		`gossip: {join: [nowhere]}`:          `gossip.join[0]: "nowhere" must be host:port`,
		`repair: {deadline: 1m}`:             `repair.deadline: 1m0s must be 0s to 9s`,
		`"-": [x]`:                           `-: is not a known key`,
	} {
		_, err := parseWith(extra)
		got := configtest.Listed(t, err)
		if len(got) != 1 || !strings.HasPrefix(got[0], want) {
			t.Errorf("%s: faults %q, want one that begins with %q", extra, got, want)
		}
	}
}

func TestDeprecatedKeysAreNotSuggested(t *testing.T) {
	_, err := parseWith("gossip: {port: 1}")
	if diff := cmp.Diff([]string{"gossip.port: is not a known key: use listen"}, configtest.Listed(t, err)); diff != "" {
		t.Error(diff)
	}
}

func TestDeprecatedIdentityVariables(t *testing.T) {
	t.Setenv(identity.SocketVar, "")
	t.Setenv("DSV_CERT", "")
	t.Setenv("DSV_KEY", "")
	t.Setenv("DSV_CA", "/old/ca.crt")
	expect := func(what string, keeperFiles, brokerFiles identity.Files, warnings int) {
		t.Helper()
		keeper := DefaultKeeperConfig()
		if keeper.Identity != keeperFiles || len(keeper.Warnings) != warnings {
			t.Errorf("%s: the keeper has %+v", what, keeper)
		}
		broker := DefaultBrokerConfig()
		if broker.TLS != brokerFiles || len(broker.Warnings) != warnings {
			t.Errorf("%s: the broker has %+v", what, broker)
		}
	}
	expect("DSV_CA alone", etcFiles, etcFiles, 0)

	t.Setenv("DSV_CERT", "/old/tls.crt")
	t.Setenv("DSV_KEY", "/old/tls.key")
	old := identity.Files{CA: "/old/ca.crt", Cert: "/old/tls.crt", Key: "/old/tls.key"}
	expect("all three", old, old, 1)

	t.Setenv(identity.SocketVar, "unix:///unused")
	expect("beside SPIFFE", WorkloadAPI, old, 1)
}
