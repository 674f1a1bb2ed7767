package vault_test

import (
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// TestAllocations bounds what five nodes, their broker and the client allocate for one request. Speed cannot be tested
// on a shared machine, but most changes that slow requests down also allocate more.
func TestAllocations(t *testing.T) {
	build, _ := debug.ReadBuildInfo()
	if build != nil && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector drops pooled objects at random")
	}
	u := startCluster(t)
	value := strings.Repeat("x", 256)
	entry := fmt.Sprintf(`{"data":{"value":%q}}`, value)
	u.want(t, "POST secret/data/app/read "+entry, 200, "")
	vault := []string{"X-Vault-Token", u.token}
	native := []string{"Authorization", "Bearer " + u.token, "Content-Type", "application/octet-stream"}

	for _, c := range []struct {
		name    string
		request string // a # stands for a new number
		headers []string
		status  int
		round   int // requests that are counted together
		bound   uint64
	}{
		{"vault-read", "GET secret/data/app/read", vault, 200, 50, 350},
		{"native-read", "GET ns/secret%2Fapp/secrets/read", native, 200, 50, 360},
		{"vault-create", "POST secret/data/app/vault# " + entry, vault, 200, 5, 4700},
		{"native-create", "POST ns/secret%2Fapp/secrets/native# " + value, native, 201, 5, 4600},
	} {
		t.Run(c.name, func(t *testing.T) {
			sent := 0
			send := func() {
				sent++
				u.with("").want(t, strings.Replace(c.request, "#", fmt.Sprint(sent), 1), c.status, "", c.headers...)
			}
			// Cold caches, repeated messages and the nodes' background work only add allocations, so the best round counts.
			const rounds = 40
			fewest := uint64(math.MaxUint64)
			for i := 0; i < rounds && fewest > c.bound && !t.Failed(); i++ {
				fewest = min(fewest, allocationsPerCall(c.round, send))
			}
			t.Logf("%d allocations for each request, and the bound is %d", fewest, c.bound)
			if fewest > c.bound {
				t.Errorf(tooManyAllocations, t.Name())
			}
		})
	}
}

const tooManyAllocations = `this request allocates more than before. To see where, run this with and without your change:
	go test -run '%s' -memprofilerate 1 -memprofile FILE ./internal/node/api/vault
	go tool pprof -sample_index alloc_objects -top FILE
Keep the new work away from requests that do not need it. If all need it, or a new Go or library is the cause,
compare the builds as docs/design/profiles.md says, and raise the bound.`

// allocationsPerCall counts the allocations of the whole process. Unlike testing.AllocsPerRun, it leaves the nodes all
// processors.
func allocationsPerCall(calls int, call func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range calls {
		call()
	}
	runtime.ReadMemStats(&after)
	return (after.Mallocs - before.Mallocs) / uint64(calls)
}
