package node

import (
	"strconv"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/metrics"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// expiryDays are the horizons of the metrics dsv_secrets_expiring and dsv_tokens_expiring.
var expiryDays = [...]int{1, 7, 30}

// expiryMetrics counts the secrets that have expired or are overdue, or soon will be. The zero value is ready.
type expiryMetrics struct {
	mu     sync.Mutex
	counts expiryCounts
	until  time.Time // when counts is stale
}

type expiryCounts struct {
	expired  int
	overdue  int
	expiring [len(expiryDays)]int
}

// report adds the metrics, or none if the store cannot be read. A count is cached for 100 times as long as it took, so
// scrapes cost at most 1% of a processor.
func (m *expiryMetrics) report(add metrics.Add, rep *replica.Replica) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := time.Now(); !now.Before(m.until) {
		counts, err := replica.Read(rep.Database, func(tx store.Txn) (expiryCounts, error) {
			return countExpiries(tx, rep.Partitions.Count(), now)
		})
		if err != nil {
			return
		}
		m.counts = counts
		m.until = now.Add(100 * time.Since(now))
	}
	add("dsv_secrets_expired", "Secrets that have expired, and are neither replaced nor deleted.", float64(m.counts.expired), nil)
	add("dsv_secrets_overdue", "Live secrets whose due date has passed.", float64(m.counts.overdue), nil)
	for i, days := range expiryDays {
		add("dsv_secrets_expiring", "Live secrets that expire or are due within the time in the label, or are overdue.",
			float64(m.counts.expiring[i]), map[string]string{"within": strconv.Itoa(days) + "d"})
	}
}

func countExpiries(tx store.Txn, partitions int, now time.Time) (counts expiryCounts, _ error) {
	for p := range dsv.Partition(partitions) {
		if err := meta.EachExpiry(tx, p, func(expires int64) { counts.add(time.UnixMicro(expires).Sub(now)) }); err != nil {
			return counts, err
		}
		if err := meta.EachDue(tx, p, func(path dsv.Path, due int64) error { return counts.addDue(tx, p, path, due, now) }); err != nil {
			return counts, err
		}
	}
	return counts, nil
}

// add counts a secret that expires after left.
func (c *expiryCounts) add(left time.Duration) {
	if left <= 0 {
		c.expired++
		return
	}
	for i, days := range expiryDays {
		if within(left, days) {
			c.expiring[i]++
		}
	}
}

// addDue counts a secret that has a due date. It skips the horizons in which add has counted the secret for its expiry.
func (c *expiryCounts) addDue(tx store.Txn, p dsv.Partition, path dsv.Path, due int64, now time.Time) error {
	left := time.UnixMicro(due).Sub(now)
	if !within(left, expiryDays[len(expiryDays)-1]) {
		return nil
	}
	row, _, err := meta.LookupSecret(tx, p, path)
	if err != nil || meta.Expired(row.GetExpiresUs(), now.UnixMicro()) {
		return err
	}
	if left <= 0 {
		c.overdue++
	} else if row.GetLabeled() {
		labels, err := meta.LookupLabels(tx, p, path)
		if err != nil || labels.Get(dsv.RenewedByLabel) != "" {
			return err
		}
	}
	for i, days := range expiryDays {
		counted := row.GetExpiresUs() != 0 && within(time.UnixMicro(row.GetExpiresUs()).Sub(now), days)
		if within(left, days) && !counted {
			c.expiring[i]++
		}
	}
	return nil
}

// addExpiringTokens counts the tokens that will soon expire.
func addExpiringTokens(add metrics.Add, tokens *auth.TokenSet) {
	now := time.Now()
	expiring := tokens.Expiring(now, time.Duration(expiryDays[len(expiryDays)-1])*24*time.Hour)
	for _, days := range expiryDays {
		n := lists.Count(expiring, func(t auth.ExpiringToken) bool { return within(t.Expires.Sub(now), days) })
		add("dsv_tokens_expiring", "Valid tokens that expire within the time in the label, and were made for more than a day.",
			float64(n), map[string]string{"within": strconv.Itoa(days) + "d"})
	}
}

func within(left time.Duration, days int) bool { return left <= time.Duration(days)*24*time.Hour }
