package vault_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

const clients = 64

const readsPerTurn = 20

// fill writes one secret for each client.
func fill(b *testing.B, u user, mount string) {
	for i := range clients {
		u.want(b, fmt.Sprintf(`PUT %s/%d/k {"data":{"password":"%s"}}`, mount, i, strings.Repeat("x", 240)), 200, "")
	}
}

// turn returns how long all clients take for some reads each.
func turn(b *testing.B, u user, format string, headers ...string) time.Duration {
	start := time.Now()
	var group sync.WaitGroup
	for i := range clients {
		group.Go(func() {
			request := fmt.Sprintf(format, i)
			for range readsPerTurn {
				if status, body := u.with("").call(b, request, headers...); status != 200 {
					b.Errorf("%s: %d %s", request, status, body)
				}
			}
		})
	}
	group.Wait()
	return time.Since(start)
}

// BenchmarkMounts compares reads through recorded mounts with those through an unrecorded one, as BenchmarkRead does.
func BenchmarkMounts(b *testing.B) {
	u := startCluster(b)
	for _, mount := range []string{"bench/none", "bench/two", "bench/one"} {
		fill(b, u, mount+"/data")
	}
	for mount, version := range map[string]int64{"bench/one": 1, "bench/two": 2} {
		_, err := u.native.CreateMount(b.Context(), apitest.MustPath(b, mount, "k").NS, dsv.MountChange{Version: version, Adopt: true})
		check(b, err)
	}
	read := func(path string) float64 { return turn(b, u, "GET "+path+"/%d/k", "X-Vault-Token", u.token).Seconds() }
	read("bench/none/data") // It opens the connections.
	var unrecorded, two, one float64
	for b.Loop() {
		unrecorded += read("bench/none/data")
		two += read("bench/two/data")
		one += read("bench/one")
	}
	b.ReportMetric(float64(b.N*clients*readsPerTurn)/unrecorded, "unrecorded/s")
	b.ReportMetric(unrecorded/two, "v2/unrecorded")
	b.ReportMetric(unrecorded/one, "v1/unrecorded")
}

// BenchmarkRead has 64 clients read the same secrets through both APIs, in short turns, so that other load on the
// machine slows both alike. Five nodes and the clients share this process.
func BenchmarkRead(b *testing.B) {
	u := startCluster(b)
	fill(b, u, "bench/data")
	nativeTurn := func() time.Duration {
		return turn(b, u, "GET ns/bench%%2F%d/secrets/k", "Authorization", "Bearer "+u.token)
	}
	vaultTurn := func() time.Duration { return turn(b, u, "GET bench/data/%d/k", "X-Vault-Token", u.token) }

	nativeTurn() // It opens the connections.
	var native, vault time.Duration
	for b.Loop() {
		native += nativeTurn()
		vault += vaultTurn()
	}
	reads := float64(b.N * clients * readsPerTurn)
	b.ReportMetric(reads/native.Seconds(), "native/s")
	b.ReportMetric(reads/vault.Seconds(), "vault/s")
	b.ReportMetric(native.Seconds()/vault.Seconds(), "vault/native")
}
