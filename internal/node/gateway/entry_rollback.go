package gateway

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// maxExposedCompared bounds the reads that one write causes. It is as many versions as Vault keeps.
const maxExposedCompared = 10

// refuseExposedRollback refuses to store an exposed value again, because the new version would lack that mark. Vault's
// clients roll back by reading a version, and writing its value with check-and-set.
func (sec *Secrets) refuseExposedRollback(ctx context.Context, s *Session, path dsv.Path, op dsv.Op) error {
	if op.IfLastVersion == nil {
		return nil
	}
	p := sec.partitions.PartitionOf(path.NS)
	versions, err := replica.Read(sec.db, func(tx store.Txn) ([]meta.Version, error) {
		if exposes, err := meta.HasExposures(tx, p); err != nil || !exposes {
			return nil, err
		}
		row, _, err := meta.LookupSecret(tx, p, path)
		if err != nil {
			return nil, err
		}
		return meta.HistoryAfter(tx, p, path, row.GetTrimmedTo(), chargeVersions(s))
	})
	if err != nil {
		return err
	}
	exposed := slices.DeleteFunc(versions, func(v meta.Version) bool { return !sec.isExposed(v.CompromisedShards) })
	for _, v := range exposed[max(0, len(exposed)-maxExposedCompared):] {
		value, err := sec.valueToCompare(ctx, s, path, v.Number)
		if err != nil {
			return err
		}
		repeats := request.Repeats(value, op.Value, op.JSON)
		value.Wipe()
		if repeats {
			return dsv.E(dsv.KindUnprocessable, dsv.CodeUnprocessable, fmt.Sprintf("this is the value of version %d, which was exposed "+
				"when nodes were stolen: store a new value, or run dsvctl secret rollback with --allow-ended", v.PublicNumber()))
		}
	}
	return nil
}
