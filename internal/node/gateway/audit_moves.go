package gateway

import (
	"cmp"
	"time"

	"github.com/dsvault/dsv"
	auditquery "github.com/dsvault/dsv/internal/audit/query"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// moveFinder is the [auditquery.Moves] of one query of the audit log.
type moveFinder struct {
	db         *replica.Database
	partitions *replica.Partitions
	tracker    meta.Tracker
}

// Follow returns where a version has moved to. If the store cannot be read, it reports a move to an unknown
// destination, so that a leaked value is never wrongly reported as destroyed.
func (f moveFinder) Follow(path dsv.Path, set dsv.ShareSet) (now auditquery.MovedVersion, moved bool) {
	err := f.db.View(func(tx store.Txn) error {
		outgoing, err := f.tracker.OutgoingMoves(tx, path)
		n, found := outgoing.Numbers[set]
		if err != nil || !found {
			return err
		}
		moved = true
		to, _, err := f.tracker.Follow(tx, meta.Location{Path: path, Number: n})
		if err == nil {
			now, err = f.describe(tx, to)
		}
		return err
	})
	if err != nil {
		return auditquery.MovedVersion{}, true
	}
	return now, moved
}

// describe returns the version at a location, or only its path while this node has not applied the whole copy.
func (f moveFinder) describe(tx store.Txn, at meta.Location) (auditquery.MovedVersion, error) {
	p := f.partitions.PartitionOf(at.Path.NS)
	out := auditquery.MovedVersion{Path: at.Path}
	secret, _, err := meta.LookupSecret(tx, p, at.Path)
	if err != nil || secret.GetImporting() {
		return out, err
	}
	v, ok, err := meta.LookupVersion(tx, p, at.Path, at.Number)
	if ok {
		out.Version = v.PublicNumber()
		out.State = auditState(v, secret.GetLastVersion())
	}
	return out, err
}

// Into returns the moves that have brought secrets to the names that a filter selects. It scans the rows of all
// secrets, since a move is stored only under the old name. It skips the scan if the filter names a single secret that
// was not imported.
func (f moveFinder) Into(filter dsv.AuditFilter) ([]auditquery.Move, error) {
	return replica.Read(f.db, func(tx store.Txn) (found []auditquery.Move, _ error) {
		if path, err := dsv.ParsePath(filter.Namespace, filter.Key); err == nil {
			first, _, err := meta.LookupByPublicNumber(tx, f.partitions.PartitionOf(path.NS), path, 1)
			if err != nil || first.Imported == nil {
				return nil, err
			}
		}
		var all []meta.Move
		for p := range dsv.Partition(f.partitions.Count()) {
			if err := meta.EachMove(tx, p, func(m meta.Move) { all = append(all, m) }); err != nil {
				return nil, err
			}
		}
		for _, m := range all {
			now, purged, err := f.tracker.Follow(tx, m.Destination())
			if err != nil {
				return nil, err
			}
			if purged || !auditquery.Selects(filter, now.Path) {
				continue
			}
			move, err := f.moveOf(tx, m, now.Path)
			if err != nil {
				return nil, err
			}
			found = append(found, move)
		}
		return found, nil
	})
}

func (f moveFinder) moveOf(tx store.Txn, m meta.Move, now dsv.Path) (auditquery.Move, error) {
	out := auditquery.Move{From: m.From, Now: now, Until: cmp.Or(m.At, time.Now().UnixMicro())}
	for n := m.First(); n <= m.Last; n++ {
		original, _, err := meta.LookupVersion(tx, f.partitions.PartitionOf(m.From.NS), m.From, n)
		if err != nil {
			return out, err
		}
		copied, _, err := meta.LookupVersion(tx, f.partitions.PartitionOf(m.To.NS), m.To, m.NumberInCopy(n))
		if err != nil {
			return out, err
		}
		if n == m.First() && len(original.Intervals) > 0 {
			out.Since = notInFuture(cmp.Or(original.Imported.GetAtUs(), original.Intervals[0].From))
		}
		if copied.PaddedSize == 0 { // It came without a value, so the move has not read it.
			continue
		}
		out.Copies = append(out.Copies, auditquery.Copy{By: copied.Imported.GetBy(), From: original.ShareSet, To: copied.ShareSet})
	}
	return out, nil
}
