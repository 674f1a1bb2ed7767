package cache

import (
	"context"
	"errors"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/store"
)

// comparison is how settings in memory differ from one snapshot of the store.
type comparison struct {
	cached, stored uint64 // the revisions of both sides
	settings       int    // in the store
	differences    []difference
}

// difference is the change that would make one setting in memory like that in the store.
type difference struct {
	auth.Change
	kind dsv.DriftKind
}

func (c comparison) changes() []auth.Change {
	return lists.Map(c.differences, func(d difference) auth.Change { return d.Change })
}

// compare reads all settings, a page at a time, and keeps only those that differ from cached. Tokens that had expired
// by expiredUpTo may be absent from cached. With control.ErrDigest it also returns the differences, for the operator.
func compare(ctx context.Context, tx store.Txn, cached *auth.TokenSet, expiredUpTo int64) (comparison, error) {
	c := comparison{cached: cached.Revision()}
	seen := make(map[key]bool, cached.Len())
	var err error
	c.stored, err = control.ReadSettings(datastore.Cancelable(ctx, tx), func(stored auth.Change) {
		c.settings++
		found, equal := cached.Compare(stored)
		if found {
			seen[keyOf(stored)] = true
		}
		switch {
		case found && !equal:
			c.differences = append(c.differences, difference{stored, dsv.DriftChanged})
		case !found && !stored.Expired(expiredUpTo):
			c.differences = append(c.differences, difference{stored, dsv.DriftMissing})
		}
	})
	if err != nil && !errors.Is(err, control.ErrDigest) {
		return comparison{}, err
	}
	for settingType, id := range cached.Keys() {
		if !seen[key{settingType, id}] {
			c.differences = append(c.differences, difference{auth.Change{Type: settingType, ID: id}, dsv.DriftExtra})
		}
	}
	if err == nil && c.stored < c.cached { // Old rows match their old digest, but could bring back a revoked token.
		err = fmt.Errorf("%w: the store went back from revision %d to %d", control.ErrDigest, c.cached, c.stored)
	}
	return c, err
}
