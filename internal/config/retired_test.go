package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/configtest"
)

func TestStoredFileWithRetiredKeysOpens(t *testing.T) {
	const retired = `api: {advertise: "vault1.example.com:8400"}
peer: {advertise: "10.0.0.1:8401"}
gossip: {advertise: "10.0.0.1:8402", join: ["10.0.0.2:8402"]}
repair: {deadline: 2s, scan_rate: 50}
limits: {staged_bytes: 4MiB}
`
	c, err := Parse([]byte(configtest.Good()+retired), "/etc/dsv", nil)
	if err != nil || c.Limits.StagedBytes != 8<<20 {
		t.Fatalf("limits %+v: %v", c.Limits, err)
	}
	want := []string{
		"api.advertise", "peer.advertise", "gossip.advertise", "gossip.join", "repair.deadline", "repair.scan_rate", "limits.staged_bytes",
	}
	if !slices.EqualFunc(c.Warnings, want, strings.HasPrefix) {
		t.Errorf("warnings %q, want one for each of %q", c.Warnings, want)
	}
}

func TestRetiredKeysAreNotSuggested(t *testing.T) {
	_, err := Parse([]byte(configtest.Good()+"gossip: {port: 1}\n"), "/etc/dsv", nil)
	if got := configtest.Listed(t, err); !slices.Equal(got, []string{"gossip.port: is not a known key: use listen"}) {
		t.Errorf("faults %q", got)
	}
}
