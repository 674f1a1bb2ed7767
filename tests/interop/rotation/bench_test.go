package rotation

import (
	"fmt"
	"strings"
	"testing"
)

// BenchmarkPassOfRandomValues times the whole program on five nodes, over 1,000 values of which none is due.
func BenchmarkPassOfRandomValues(b *testing.B) {
	const values = 1000
	s := newSite(b)
	text := "secrets:\n"
	for i := range values {
		text += fmt.Sprintf("  %s:KEY_%d: {every: 30d, random: {}}\n", s.ns, i)
	}
	file := s.write("rotate.yaml", text)
	s.rotate(0, "rotated", file)
	for b.Loop() {
		if got := strings.Count(s.rotate(0, "", file).said(), " current "); got != values {
			b.Fatalf("%d values are current", got)
		}
	}
}
