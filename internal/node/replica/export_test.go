package replica

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// JoinAgain does what the joiner does for a partition where this store is not the current one.
func (r *Replica) JoinAgain(p dsv.Partition) {
	r.joiner.join(r.Partitions.get(p), r.Partitions.StoreOf(p, r.Member.Node))
}

// Scrub runs the scrub that comes once a week.
func (r *Replica) Scrub(ctx context.Context) bool { return r.scrubber.scrub(ctx, 1) }

// AwaitScrub returns when the scrub after an unclean close has ended. It needs simulated time.
func (r *Replica) AwaitScrub() {
	for !r.Shards.checked.Load() {
		time.Sleep(time.Millisecond)
	}
}

// Tokens returns the active tokens.
func Tokens(tx store.Txn) (list []*metapb.Token, err error) {
	err = control.Tokens().Each(tx, func(t *metapb.Token) error {
		list = append(list, t)
		return nil
	})
	return list, err
}
