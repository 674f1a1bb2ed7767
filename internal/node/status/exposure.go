package status

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
)

// maxExposed is how many namespaces a status names.
const maxExposed = 100

// exposureCounter counts the secrets that an attacker can read from the compromised nodes, or could read after
// compromising one more.
//
// In a large store a count takes longer than a request. So one count runs at a time, and continues after its callers
// have returned.
type exposureCounter struct {
	member     replica.Member
	db         *replica.Database
	partitions *replica.Partitions
	timeout    time.Duration // how long a caller waits for a new count

	counting singleflight.Group
	latest   atomic.Pointer[exposureCount]
	clean    sync.Map // dsv.Partition to the offset of its last compromise, once that exposes no secret any more
}

// exposureCount is the result of one count.
type exposureCount struct {
	began               time.Time
	compromised         int   // how many compromises all partitions knew of
	compromisedInConfig int   // how many the newest CONFIG has, which a stopped partition never learns
	imports             int64 // see exposedImports
	findings            []*health.Finding
}

// findings returns the result of a new count. If that takes too long, it returns the one before, and says how old it is.
func (c *exposureCounter) findings() []*health.Finding {
	asked := time.Now()
	compromised := len(c.partitions.Config().Compromised)
	imports := c.exposedImports()
	if compromised == 0 && imports == 0 {
		return nil
	}
	counted := c.counting.DoChan("", func() (any, error) {
		c.latest.Store(c.count())
		return nil, nil
	})
	select {
	case <-counted:
	case <-time.After(c.timeout):
	}

	latest := cmp.Or(c.latest.Load(), &exposureCount{})
	var caveat *health.Finding
	switch age := asked.Sub(latest.began); {
	case latest.compromised < compromised, latest.imports < imports:
		caveat = health.ExposureUncounted.Newf("machines were stolen, and this node is still counting the secrets that need new values: " +
			"ask again in a minute")
	case age >= time.Second:
		caveat = health.ExposureUncounted.Newf(
			"the stolen secrets were counted %v ago: ask again for a newer count", age.Round(time.Second))
	default:
		return latest.findings
	}
	return append([]*health.Finding{caveat}, latest.findings...)
}

// lastFindings returns the result of the latest count. It recounts only after a new compromise or exposed import.
func (c *exposureCounter) lastFindings() []*health.Finding {
	latest := c.latest.Load()
	if latest == nil || latest.compromisedInConfig < len(c.partitions.Config().Compromised) || latest.imports < c.exposedImports() {
		return c.findings()
	}
	return latest.findings
}

// exposedImports returns a number that rises with each import of an exposed version, and is 0 before the first.
func (c *exposureCounter) exposedImports() (sum int64) {
	_ = c.db.View(func(tx store.Txn) error { // Other findings report a store that cannot be read.
		for p := range dsv.Partition(c.partitions.Count()) {
			offset, err := meta.LastExposedImport(tx, p)
			if err != nil {
				return err
			}
			sum += offset
		}
		return nil
	})
	return sum
}

func (c *exposureCounter) count() *exposureCount {
	count := &exposureCount{began: time.Now(), compromised: math.MaxInt, compromisedInConfig: len(c.partitions.Config().Compromised), imports: c.exposedImports()}
	var all []meta.Exposed
	for p := range dsv.Partition(c.partitions.Count()) {
		// A partition learns of a compromise later than the control topic.
		count.compromised = min(count.compromised, len(c.partitions.ConfigOf(p).Compromised))
		exposed, err := c.exposedIn(p)
		if err != nil {
			failure := health.ExposureUncounted.Newf("the secrets whose shards were stolen could not be counted: %w", err)
			count.findings = []*health.Finding{failure}
			return count
		}
		all = append(all, exposed...)
	}
	count.findings = exposureFindings(all, c.member.Quorum.K)
	return count
}

func (c *exposureCounter) exposedIn(p dsv.Partition) ([]meta.Exposed, error) {
	return replica.Read(c.db, func(tx store.Txn) ([]meta.Exposed, error) {
		clean, _ := c.clean.Load(p)
		cleanUpTo, _ := clean.(int64)
		exposed, lastCompromise, err := meta.ListExposed(meta.InOrder(tx), p, c.member.Quorum.K, cleanUpTo)
		if err == nil && len(exposed) == 0 {
			c.clean.Store(p, lastCompromise)
		}
		return exposed, err
	})
}

// exposureFindings sorts the namespaces, worst first, and returns the findings about the first maxExposed of them.
func exposureFindings(all []meta.Exposed, k int) []*health.Finding {
	slices.SortFunc(all, func(a, b meta.Exposed) int {
		return cmp.Or(b.Read-a.Read, b.Near-a.Near, b.OlderRead-a.OlderRead, b.OlderNear-a.OlderNear,
			cmp.Compare(a.NS.String(), b.NS.String()))
	})
	var found []*health.Finding
	for _, e := range all[:min(len(all), maxExposed)] {
		advice := fmt.Sprintf("dsvctl secret list -n %s --stolen names them", e.NS)
		if e.Read > 0 {
			found = append(found, health.SecretsExposed.Newf("assume that %d secrets of %s have leaked, "+
				"because stolen nodes hold at least %d shards of each. Change them now: %s", e.Read, e.NS, k, advice))
		}
		if e.Near > 0 {
			found = append(found, health.SecretsExposed.Newf("stolen nodes hold %d shards each of %d secrets of %s, "+
				"and %d are enough to read a secret. Give them new values: %s", k-1, e.Near, e.NS, k, advice))
		}
		const olderAdvice = "Make sure that their values no longer work, and destroy them: see docs/runbooks/machine-stolen.md"
		if e.OlderRead > 0 {
			found = append(found, health.SecretsExposed.Newf("assume that %d older versions in %s have leaked, "+
				"because stolen nodes hold at least %d shards of each. %s", e.OlderRead, e.NS, k, olderAdvice))
		}
		if e.OlderNear > 0 {
			found = append(found, health.SecretsExposed.Newf("stolen nodes hold %d shards each of %d older versions in %s, "+
				"and %d are enough to read a version. %s", k-1, e.OlderNear, e.NS, k, olderAdvice))
		}
	}
	if len(all) > maxExposed {
		found = append(found, health.SecretsExposed.Newf("%d more namespaces have such secrets", len(all)-maxExposed))
	}
	return found
}
