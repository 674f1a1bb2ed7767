package gateway

import (
	"github.com/dsvault/dsv"
	auditquery "github.com/dsvault/dsv/internal/audit/query"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// writtenBy is an [auditquery.WrittenBy].
func (r *AuditReader) writtenBy(path dsv.Path, caller string) ([]auditquery.WrittenVersion, error) {
	p := r.partitions.PartitionOf(path.NS)
	return replica.Read(r.db, func(tx store.Txn) (found []auditquery.WrittenVersion, _ error) {
		secret, _, err := meta.LookupSecret(tx, p, path)
		if err != nil {
			return nil, err
		}
		err = meta.EachVersionEver(tx, p, path, func(v meta.Version) {
			by, at := v.Writer()
			if by != caller || v.PaddedSize == 0 { // An import brings a destroyed version without its value.
				return
			}
			state := dsv.VersionDestroyed
			if v.PublicNumber() != 0 {
				state = auditState(v, secret.GetLastVersion())
			}
			found = append(found, auditquery.WrittenVersion{Set: v.ShareSet, Number: v.PublicNumber(), State: state, At: at})
		})
		return found, err
	})
}
