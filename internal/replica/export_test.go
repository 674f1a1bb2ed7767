package replica

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// JoinAgain is what joinLoop does for a partition where this store is not in force.
func (r *Replica) JoinAgain(p dsv.Partition) {
	r.joinOne(r.part(p), (*r.part(p).stores.Load())[r.cfg.Node])
}

// Walk is the look at all shards that comes once a week.
func (r *Replica) Walk(ctx context.Context) bool { return r.audit(ctx, 1) }

// AwaitAudit returns when the check of all shards after an unclean close has ended.
func (r *Replica) AwaitAudit() {
	for !r.checked.Load() {
		time.Sleep(time.Millisecond)
	}
}

// Tokens returns the tokens in force.
func Tokens(tx store.Txn) (list []*metapb.Token, err error) {
	err = control.EachActiveToken(tx, func(t *metapb.Token) error { list = append(list, t); return nil })
	return list, err
}
