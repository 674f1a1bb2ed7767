package dev

import (
	"testing"
	"time"
)

// A healthy node pays this every two seconds.
func BenchmarkIdleAssessment(b *testing.B) {
	c, err := Start(b.Context(), Options{Dir: b.TempDir()})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	time.Sleep(5 * time.Second) // The polls must have seen all nodes in sync.
	reporter := c.nodes["n1"].Reporter()
	for b.Loop() {
		reporter.Refresh(b.Context())
	}
	if found := reporter.Findings(); len(found) > 0 {
		b.Errorf("the cluster was not healthy: %v", found)
	}
}
