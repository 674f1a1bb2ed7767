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

// refuseRevival refuses a write that would bring an expired value back without an expiry.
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

// expiredVersions returns what request.Write.CheckRevival needs: by operation, an expired version that it may bring back,
// unless a limit would give that an expiry.
func expiredVersions(tx store.Txn, s *Session, w *request.Write, conf *meta.Config) (map[int]uint64, error) {
	if !conf.Level.Has(format.Renew) {
		return nil, nil
	}
	p := meta.PartitionOf(w.NS, conf.Partitions)
	expired := map[int]uint64{}
	for i, op := range w.Ops {
		if !op.MayRevive() {
			continue
		}
		row, _, err := meta.LookupSecret(tx, p, w.Path(i))
		if err != nil {
			return nil, err
		}
		var number uint64
		if op.Undeletes() {
			if number, err = firstExpired(tx, p, w.Path(i), op.Versions); err != nil {
				return nil, err
			}
		} else if meta.Expired(row.GetExpiresUs(), time.Now().UnixMicro()) && s.Can(OnSecret(auth.Read, w.Path(i))) {
			number = row.GetLastVersion() // Only a reader's value is compared, or a writer could test guesses.
		}
		if number == 0 {
			continue
		}
		inherited, err := meta.InheritedLimits(tx, conf.Partitions, w.NS)
		if err != nil {
			return nil, err
		}
		if meta.CombineLimits(row.GetLimits(), inherited).GetTtlS() == 0 {
			expired[i] = number
		}
	}
	return expired, nil
}

// firstExpired returns the meta.Version.Number of the first expired version that an undelete names, or 0.
func firstExpired(tx store.Txn, p dsv.Partition, path dsv.Path, named []uint64) (uint64, error) {
	if len(named) == 0 {
		named = []uint64{0} // the last one
	}
	for _, n := range named {
		v, _, err := meta.LookupByPublicNumber(tx, p, path, n)
		if err != nil || !v.Destroyed && meta.Expired(v.Expires, time.Now().UnixMicro()) {
			return v.Number, err
		}
	}
	return 0, nil
}
