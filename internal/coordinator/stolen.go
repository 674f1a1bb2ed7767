package coordinator

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// maxExposed is how many namespaces a status names.
const maxExposed = 100

// addStolen warns of secrets that thieves of machines can read, or could after one more theft.
func (c *Coordinator) addStolen(st *dsv.Status) error {
	var all []meta.Exposed
	for p := range dsv.Partition(c.rep.Partitions()) {
		err := c.rep.View(func(tx store.Txn) error {
			clean, _ := c.clean.Load(p)
			place, _ := clean.(int64)
			list, theft, err := meta.ListExposed(tx, p, st.K, place)
			if err == nil && len(list) == 0 {
				c.clean.Store(p, theft)
			}
			all = append(all, list...)
			return err
		})
		if err != nil {
			return err
		}
	}
	slices.SortFunc(all, func(a, b meta.Exposed) int {
		return cmp.Or(b.Read-a.Read, b.Near-a.Near, cmp.Compare(a.NS.String(), b.NS.String()))
	})
	for i, e := range all {
		if i == maxExposed {
			st.Warnings = append(st.Warnings, fmt.Sprintf("%d more namespaces have such secrets", len(all)-i))
			break
		}
		todo := fmt.Sprintf("give them new values: dsvctl secret list -n %s --stolen names them", e.NS)
		if e.Read > 0 {
			st.Warnings = append(st.Warnings, fmt.Sprintf("treat %d secrets of %s as read, because thieves have %d shards of each or more. Change these values now wherever they are used, and %s", e.Read, e.NS, st.K, todo))
		}
		if e.Near > 0 {
			st.Warnings = append(st.Warnings, fmt.Sprintf("thieves have %d shards of %d secrets of %s, and %d are enough to read them: %s", st.K-1, e.Near, e.NS, st.K, todo))
		}
	}
	return nil
}
