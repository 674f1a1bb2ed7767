package transfer

import (
	"flag"
	"fmt"
	"testing"

	"github.com/dsvault/dsv/internal/dev"
)

var environmentSize = flag.Int("environment", 1000, "secrets in the namespace of BenchmarkEnvironment")

// BenchmarkEnvironment times the first page of the history of secrets with 20 versions each, and a rollback of a fifth of
// them. Five nodes with stores on disk run in this process, so B/op counts their allocations too.
func BenchmarkEnvironment(b *testing.B) {
	clients := bothModes(b, dev.Options{Dir: b.TempDir()})
	for _, mode := range []string{"plain", "e2e"} {
		b.Run(mode, func(b *testing.B) {
			on := func(b *testing.B) environment { return environment{b, clients[mode], namespaceOf(mode)} }
			for version := range 20 {
				on(b).fill(*environmentSize, fmt.Sprintf("%032d", version))
			}
			b.Run("history", func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if h, err := clients[mode].NamespaceHistory(b.Context(), on(b).ns, nil); err != nil || len(h.Entries) == 0 {
						b.Fatal(len(h.Entries), err)
					}
				}
			})
			b.Run("rollback", func(b *testing.B) {
				b.ReportAllocs()
				e := on(b)
				changed := *environmentSize / 5
				at := mark()
				e.fill(changed, fmt.Sprintf("%032d", at.UnixNano()))
				for b.Loop() { // Each rollback undoes the one before.
					r := e.plan(at)
					e.must(r.Run(b.Context()))
					if len(r.Writes()) != changed {
						b.Fatalf("%d secrets were rolled back", len(r.Writes()))
					}
					at = r.Before.Time
				}
			})
		})
	}
}
