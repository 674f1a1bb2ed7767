package status

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// maxExposed is how many namespaces a status names.
const maxExposed = 100

// stolenCount is what countStolen has found, and when it began.
type stolenCount struct {
	at       time.Time
	thefts   int // that all partitions knew of
	warnings []string
}

// stolen returns the warnings of countStolen. In a large store a count takes longer than a request, so one runs at a
// time and goes on without its callers. They then get the one before, with its age.
func (c *Reporter) stolen() []string {
	asked, thefts := time.Now(), len(c.rep.Config().Stolen)
	if thefts == 0 {
		return nil
	}
	select {
	case <-c.counting.DoChan("", func() (any, error) { c.counted.Store(c.countStolen()); return nil, nil }):
	case <-time.After(c.cfg.Timeout / 8):
	}
	last := cmp.Or(c.counted.Load(), &stolenCount{})
	if last.thefts < thefts {
		return append([]string{"machines were stolen, and this node has not counted all secrets that need new values yet: ask again in a minute"}, last.warnings...)
	} else if age := asked.Sub(last.at); age >= time.Second {
		return append([]string{fmt.Sprintf("the stolen secrets were counted %v ago: ask again for a newer count", age.Round(time.Second))}, last.warnings...)
	}
	return last.warnings
}

// countStolen warns of secrets that thieves of machines can read, or could after one more theft.
func (c *Reporter) countStolen() *stolenCount {
	k, began, thefts := c.rep.Quorum().K, time.Now(), math.MaxInt
	var all []meta.Exposed
	for p := range dsv.Partition(c.rep.Partitions()) {
		thefts = min(thefts, len(c.rep.ConfigOf(p).Stolen)) // a partition learns of a theft after the control topic
		err := c.rep.View(func(tx store.Txn) error {
			clean, _ := c.clean.Load(p)
			place, _ := clean.(int64)
			list, theft, err := meta.ListExposed(meta.InOrder(tx), p, k, place)
			if err == nil && len(list) == 0 {
				c.clean.Store(p, theft)
			}
			all = append(all, list...)
			return err
		})
		if err != nil {
			return &stolenCount{began, thefts, []string{"the secrets whose shards were stolen could not be counted: " + err.Error()}}
		}
	}
	slices.SortFunc(all, func(a, b meta.Exposed) int {
		return cmp.Or(b.Read-a.Read, b.Near-a.Near, cmp.Compare(a.NS.String(), b.NS.String()))
	})
	var warnings []string
	for i, e := range all {
		if i == maxExposed {
			warnings = append(warnings, fmt.Sprintf("%d more namespaces have such secrets", len(all)-i))
			break
		}
		todo := fmt.Sprintf("give them new values: dsvctl secret list -n %s --stolen names them", e.NS)
		if e.Read > 0 {
			warnings = append(warnings, fmt.Sprintf("treat %d secrets of %s as read, because thieves have %d shards of each or more. Change these values now wherever they are used, and %s", e.Read, e.NS, k, todo))
		}
		if e.Near > 0 {
			warnings = append(warnings, fmt.Sprintf("thieves have %d shards of %d secrets of %s, and %d are enough to read them: %s", k-1, e.Near, e.NS, k, todo))
		}
	}
	return &stolenCount{began, thefts, warnings}
}
