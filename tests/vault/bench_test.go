package vault_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

const clients = 64

// BenchmarkRead has 64 clients read the same secrets through both APIs, in short turns, so that other load on the
// machine slows both alike. Five nodes and the clients share this process.
func BenchmarkRead(b *testing.B) {
	const readsPerTurn = 20
	u := startCluster(b)
	for i := range clients {
		u.want(b, fmt.Sprintf(`PUT bench/data/%d/k {"data":{"password":"%s"}}`, i, strings.Repeat("x", 240)), 200, "")
	}
	turn := func(format string, headers ...string) time.Duration {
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
	nativeTurn := func() time.Duration { return turn("GET ns/bench%%2F%d/secrets/k", "Authorization", "Bearer "+u.token) }
	vaultTurn := func() time.Duration { return turn("GET bench/data/%d/k", "X-Vault-Token", u.token) }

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
