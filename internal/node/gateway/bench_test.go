package gateway_test

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

// BenchmarkStrictRead measures a lone read and a batch, with the work of the holders. All five nodes are in this process.
func BenchmarkStrictRead(b *testing.B) {
	c := core.New(b, core.Options{})
	n := c.Nodes[0]
	session := n.Session()
	var queries []gateway.ReadQuery
	for i := range 50 {
		key := fmt.Sprint("K", i)
		put(b, n, key, rand.Text())
		queries = append(queries, gateway.ReadQuery{Key: path(key).Key, Value: true})
	}
	first := path("K0")
	b.Run("lone", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			_, err := n.Gateway.Secrets.Get(ctx, session, first, dsv.ReadOptions{})
			c.Must(err)
		}
	})
	b.Run("batch-of-50", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			_, err := n.Gateway.Secrets.Read(ctx, session, first.NS, queries, dsv.Strict)
			c.Must(err)
		}
	})
}
