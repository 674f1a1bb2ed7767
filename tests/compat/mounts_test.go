package compat

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

const mountedEntry = `{"user":"mounted"}`

// writeMounts adds a mount of KV version 1 with an entry, an adopted mount, a disabled one, and one with plain values.
func (written *sample) writeMounts(t *testing.T, s site, bin string) {
	t.Helper()
	ctl := written.commands(t, s, bin)
	ctl("", "mount create NS/kv --kv-version 1 --description classic --default-lease 5m")
	ctl(mountedEntry, "secret put NS/kv:db - --json")
	written.values[written.namespace+"/kv:db"] = []string{mountedEntry}
	ctl("", "mount create NS/below --adopt")
	ctl("", "mount create NS/disabled")
	ctl("", "mount delete NS/disabled --yes")
	if s.level8 {
		ctl("", "mount create NS/plain --plain-values")
	}
}

// checkMounts fails the test unless all has the enabled mounts of writeMounts, and Vault's routes honour the version.
func (written sample) checkMounts(t *testing.T, s site, all content) {
	t.Helper()
	want := []dsv.Mount{
		{Path: written.namespace + "/below", Version: 2, Adopted: true},
		{Path: written.namespace + "/kv", Version: 1, Description: "classic", DefaultLeaseSeconds: 300},
	}
	if s.level8 {
		want = append(want, dsv.Mount{Path: written.namespace + "/plain", Version: 2, PlainValues: new(true)})
	}
	got := slices.DeleteFunc(slices.Clone(all.Mounts), func(m dsv.Mount) bool { return !dsv.LiesUnder(m.Path, written.namespace) })
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the mounts differ (-want +got):\n%s", diff)
	}

	read := client.RawRequest{Method: http.MethodGet, Path: "/v1/" + written.namespace + "/kv/db"}
	_, answer, err := s.client(t, s.lay.Token(), s.endpoints...).Raw(t.Context(), read)
	if err != nil || !strings.Contains(string(answer), `"data":`+mountedEntry) {
		t.Errorf("%s gives %s: %v", read.Path, answer, err)
	}
}
