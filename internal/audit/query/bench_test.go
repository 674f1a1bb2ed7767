package query_test

import (
	"flag"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/crypt"
)

var benchRecords = flag.Int("records", 200_000, "records on one node, for BenchmarkLargeLog")

func onDisk(b *testing.B) *cluster {
	return newCluster(b, func(n *node) { n.cfg.Volume = chain.Dir(b.TempDir()) })
}

// typical returns the records of reads of 100,000 secrets by 997 tokens. One in five is a gateway's.
func typical(i int) audit.Entry {
	secret := i % 100_000
	e := readOf(fmt.Sprintf("%016x", i%997), fmt.Sprintf("team-%02d/payments", secret%50), fmt.Sprintf("DB_PASSWORD_%05d", secret))
	e.Caller.Name, e.Version = "payments-deploy", 3
	if i/100_000%5 == i%5 {
		e.Address, e.RequestID = "10.128.34.117", "8a41c07e55d2b9f31c60"
	} else {
		e.GivenTo = "n2"
	}
	return e
}

func BenchmarkRecord(b *testing.B) {
	for name, step := range map[string]int64{"first": 1, "repeated": 0} {
		b.Run(name, func(b *testing.B) {
			c, e := onDisk(b), typical(1)
			for b.Loop() {
				e.Set.Tx.T0 += step
				c.record("n1", e)
			}
		})
	}
}

// BenchmarkConcurrentRecords has 64 requests on each core record first reads at their gateway.
func BenchmarkConcurrentRecords(b *testing.B) {
	c := onDisk(b)
	var reads atomic.Int64
	b.SetParallelism(64)
	b.RunParallel(func(pb *testing.PB) {
		for e := typical(0); pb.Next(); {
			e.Set.Tx.T0 = reads.Add(1)
			if err := c.nodes["n1"].Record(e); err != nil {
				b.Error(err)
			}
		}
	})
}

func BenchmarkLargeLog(b *testing.B) {
	c := onDisk(b)
	for i := range *benchRecords {
		c.record("n1", typical(i))
	}
	n := c.nodes["n1"]
	same(b, "summed", n.Status().Summed, 0)
	n.whileStopped(func() {})
	path := typical(4711).Path
	one := dsv.AuditFilter{Namespace: path.NS.String(), Key: path.Key.String()}
	b.Run("events of one secret", func(b *testing.B) {
		for b.Loop() {
			same(b, "events", len(c.events(one, 1000)), *benchRecords/100_000)
		}
		b.ReportMetric(float64(n.Status().Bytes)/float64(n.Status().Records), "disk-B/record")
	})
	b.Run("readers of one secret", func(b *testing.B) {
		for b.Loop() {
			same(b, "readers", len(crypt.Must(c.query().Reads(ctx, one, dsv.AuditByCaller)).Reads), *benchRecords/100_000)
		}
	})
	b.Run("all secrets", func(b *testing.B) {
		for b.Loop() {
			same(b, "secrets", len(crypt.Must(c.query().Reads(ctx, dsv.AuditFilter{}, dsv.AuditBySecret)).Reads), 100_000)
		}
	})
	b.Run("verify", func(b *testing.B) {
		for b.Loop() {
			same(b, "problems", c.problems(), "")
		}
	})
}
