package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// refuseRevival refuses a write that would store an expired value again without an expiry.
func (sec *Secrets) refuseRevival(ctx context.Context, s *Session, w *request.Write) error {
	if !slices.ContainsFunc(w.Ops, request.Op.MayRevive) {
		return nil
	}
	conf := sec.partitions.ConfigOf(sec.partitions.PartitionOf(w.NS))
	expired, err := replica.Read(sec.db, func(tx store.Txn) (map[int]uint64, error) { return expiredVersions(tx, s, w, conf) })
	if err != nil {
		return err
	}
	return w.CheckRevival(expired, func(path dsv.Path, number uint64) (dsv.Secret, error) {
		return sec.valueToCompare(ctx, s, path, number)
	})
}

// expiredVersions returns what request.Write.CheckRevival needs: by operation, the expired version that a create or put
// would follow, if the caller may read it and no limit would give its successor an expiry.
func expiredVersions(tx store.Txn, s *Session, w *request.Write, conf *meta.Config) (map[int]uint64, error) {
	if !conf.Level.Has(format.Renew) {
		return nil, nil
	}
	expired := map[int]uint64{}
	for i, op := range w.Ops {
		if !op.MayRevive() {
			continue
		}
		row, _, err := meta.LookupSecret(tx, meta.PartitionOf(w.NS, conf.Partitions), w.Path(i))
		if err != nil {
			return nil, err
		}
		if !meta.Expired(row.GetExpiresUs(), time.Now().UnixMicro()) || !s.Can(OnSecret(auth.Read, w.Path(i))) {
			continue
		}
		inherited, err := meta.InheritedLimits(tx, conf.Partitions, w.NS)
		if err != nil {
			return nil, err
		}
		if meta.CombineLimits(row.GetLimits(), inherited).GetTtlS() == 0 {
			expired[i] = row.GetLastVersion()
		}
	}
	return expired, nil
}
