package gatewayenv_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gatewayenv"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Each node gets the same file at once, while a put of an abandoned request stays undecided.
func TestIdenticalFilesAtOnceMakeOneVersion(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "A", "old")
		c.Begin("app", core.Op{Kind: metapb.OpKind_PUT, Key: "A", Value: "abandoned"}).PrepareAt(0, 1, 2, 3, 4)
		var wg sync.WaitGroup
		for i, n := range c.Nodes {
			wg.Go(func() {
				file := dsv.EnvRequest{Text: []byte("A=enc(\"new\")\nB=enc(\"new\")\n"), Update: true}
				if _, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), request(file, []string{"", fmt.Sprint(i)}[i%2])); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		for key, version := range map[string]uint64{"A": 2, "B": 1} {
			if f, err := get(c.Nodes[0], key); err != nil || f.Version != version {
				t.Errorf("%s has version %d, %v", key, f.Version, err)
			}
		}
	})
}
