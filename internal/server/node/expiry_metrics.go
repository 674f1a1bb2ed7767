package node

import (
	"strconv"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/server/api"
	"github.com/dsvault/dsv/internal/server/replica"
	"github.com/dsvault/dsv/internal/store"
)

// expiryDays are the horizons of the metric dsv_secrets_expiring.
var expiryDays = [...]int{1, 7, 30}

// expiryMetrics counts the secrets that have expired or soon will. The zero value is ready.
type expiryMetrics struct {
	mu     sync.Mutex
	counts expiryCounts
	until  time.Time // when counts is stale
}

type expiryCounts struct {
	expired  int
	expiring [len(expiryDays)]int
}

// report adds the metrics, or none if the store cannot be read. A count is used for 100 times as long as it took,
// so scrapes cost at most 1% of a processor.
func (m *expiryMetrics) report(add api.AddMetric, rep *replica.Replica) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := time.Now(); !now.Before(m.until) {
		counts, err := replica.Read(rep, func(tx store.Txn) (expiryCounts, error) {
			return countExpiries(tx, rep.Partitions(), now)
		})
		if err != nil {
			return
		}
		m.counts = counts
		m.until = now.Add(100 * time.Since(now))
	}
	add("dsv_secrets_expired", "Secrets that have expired, and are neither replaced nor deleted.", float64(m.counts.expired), nil)
	for i, days := range expiryDays {
		add("dsv_secrets_expiring", "Live secrets that expire within the time in the label.",
			float64(m.counts.expiring[i]), map[string]string{"within": strconv.Itoa(days) + "d"})
	}
}

func countExpiries(tx store.Txn, partitions int, now time.Time) (counts expiryCounts, _ error) {
	for p := range dsv.Partition(partitions) {
		if err := meta.EachExpiry(tx, p, func(expires int64) { counts.add(time.UnixMicro(expires).Sub(now)) }); err != nil {
			return counts, err
		}
	}
	return counts, nil
}

// add counts a secret that has so much time left.
func (c *expiryCounts) add(left time.Duration) {
	if left <= 0 {
		c.expired++
		return
	}
	for i, days := range expiryDays {
		if left <= time.Duration(days)*24*time.Hour {
			c.expiring[i]++
		}
	}
}
