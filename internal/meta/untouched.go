package meta

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Untouched finds the secrets of a partition that have not changed since a time, without reading their histories. A
// secret's row has the offset of its last change, but not the time. But the log's clock never goes back, so one version
// that was written before that time proves the same for all records up to its offset.
type Untouched struct {
	Partition dsv.Partition

	offset int64 // All records up to this one were applied by the time at.
	at     int64
}

// Since reports whether it is certain that a secret has not changed or expired from t on.
func (u *Untouched) Since(tx store.Txn, path dsv.Path, s *metapb.SecretRow, t int64) (bool, error) {
	// Changes in quick succession are dated ahead of the log's clock, up to these two times.
	if max(s.GetBoundaryUs()+1, s.GetLastSetUs()) >= t || s.GetExpiresUs() != 0 || s.GetImporting() {
		return false, nil
	}
	if s.GetChangedOffset() <= u.offset && u.at < t {
		return true, nil
	}
	last, exists, err := versionOf(s, tx, u.Partition, path, s.GetLastVersion())
	if err != nil || !exists || last.CommittedOffset != s.GetChangedOffset() {
		return false, err
	}
	written := max(s.GetBoundaryUs(), last.Imported.GetAtUs())
	if written >= t {
		return false, nil
	}
	u.offset = last.CommittedOffset
	u.at = written
	return true, nil
}
