package meta

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Move is a purge that names a copy of its secret under another name. To callers it looks like any purge. But the
// versions were not meant to be destroyed, so holders keep their shards like those of trimmed versions, and a restore
// brings them back.
type Move struct {
	From, To dsv.Path
	Last     uint64 // the Version.Number of the last version that has moved
	At       int64  // the time of the purge in µs, or 0 if the row lacks it
	row      *metapb.Moved
}

// PurgeOffset returns the offset of the purge, in the partition of From.
func (m Move) PurgeOffset() int64 { return m.row.GetOffset() }

// CopyOffset returns the offset from which the copy is complete, in the partition of To.
func (m Move) CopyOffset() int64 { return m.row.GetTo().GetOffset() }

// First returns the Version.Number of the first version that has moved.
func (m Move) First() uint64 { return m.row.GetPurgedTo() + 1 }

// Includes reports whether the version with a Version.Number is among those that have moved.
func (m Move) Includes(n uint64) bool { return m.row.GetPurgedTo() < n && n <= m.Last }

// NumberInCopy returns the Version.Number that a version has under the new name.
func (m Move) NumberInCopy(n uint64) uint64 {
	return n - m.row.GetPurgedTo() + m.row.GetTo().GetPurgedTo()
}

// moveIn returns the move that is recorded in the row of a version, if any.
func moveIn(path dsv.Path, n uint64, v *metapb.VersionRow) (Move, bool) {
	row := v.GetMoved()
	if row == nil {
		return Move{}, false
	}
	to, err := dsv.ParsePath(row.GetTo().GetNamespace(), row.GetTo().GetKey())
	return Move{From: path, To: to, Last: n, At: max(row.GetAtUs(), v.GetDestructionOfAll().GetAtUs()), row: row}, err == nil
}

// validMove reports whether an operation's moved_to, if any, is valid. A move must have if_unchanged_since, which makes
// it void below format.IfUnchanged.
func validMove(op *metapb.Op) bool {
	to := op.GetOptions().GetMovedTo()
	if to == nil {
		return true
	}
	_, err := dsv.ParsePath(to.GetNamespace(), to.GetKey())
	return err == nil && op.GetKind() == metapb.OpKind_PURGE && hasIfUnchanged(op)
}

// movesFit reports whether the moves of a transaction, if it has any, may share it. A full batch has no room for a second
// name in each row. All go to one other namespace, so that none purges the copy of another.
func (p *Prepare) movesFit(level format.Level) bool {
	ops := p.Msg.GetOps()
	targetOf := func(op *metapb.Op) string { return op.GetOptions().GetMovedTo().GetNamespace() }
	to := targetOf(ops[0])
	if slices.ContainsFunc(ops, func(op *metapb.Op) bool { return targetOf(op) != to }) {
		return false
	}
	return to == "" || len(ops) == 1 || level.Has(format.BatchedMoves) && len(ops) <= dsv.MaxMoveOps && to != p.NS.String()
}

// noteMove notes in the rows of a secret and of its last version where a purge has moved it, if anywhere.
func (m *machine) noteMove(s *opState, last *metapb.VersionRow) {
	to := s.op.GetOptions().GetMovedTo()
	if to == nil {
		return
	}
	s.secret.row.MovedOffset = m.in.Offset
	last.Moved = &metapb.Moved{To: to, Offset: m.in.Offset, PurgedTo: s.secret.row.GetPurgedTo(), DestroyedTo: s.destroyedAfter}
}

// noteMoveOfDestroyed is noteMove for a secret whose versions were all destroyed at once, so that its purge writes none
// of their rows.
func (m *machine) noteMoveOfDestroyed(s *opState) error {
	row := s.secret.row
	if s.op.GetOptions().GetMovedTo() == nil || LastPublicNumber(row) == 0 || row.GetDestroyedTo() < row.GetLastVersion() {
		return nil
	}
	last, err := m.version(s.path, row.GetLastVersion())
	if err != nil {
		return err
	}
	m.noteMove(s, last.row)
	last.row.Moved.DestroyedTo = row.GetDestroyedTo()
	last.row.Moved.AtUs = m.head.GetTUs()
	return m.put(last.key, last.old, last.row)
}

// justMoved reports whether the last change of a name was a move away from it.
func justMoved(s *metapb.SecretRow) bool {
	return s.GetMovedOffset() != 0 && s.GetMovedOffset() == s.GetChangedOffset()
}

// AsCopy returns the reference by which a purge names the copy whose last imported version is v.
func (v Version) AsCopy() *metapb.Copy {
	return &metapb.Copy{Namespace: v.Path.NS.String(), Key: v.Path.Key.String(), PurgedTo: v.purgedTo, Offset: v.CommittedOffset}
}

// EachMove calls visit with every move of a partition's secrets. It reads all secrets.
func EachMove(tx store.Txn, p dsv.Partition, visit func(Move)) error {
	visitVersion := func(it store.Row) error {
		row, err := unmarshal[metapb.VersionRow](it)
		path, n, _ := versionOfKey(it.Key)
		if move, ok := moveIn(path, n, row); ok {
			visit(move)
		}
		return err
	}
	return store.Scan(tx, rowKey(p, kindSecret, 0), func(it store.Row) error {
		row, err := unmarshal[metapb.SecretRow](it)
		if err != nil || row.GetMovedOffset() == 0 {
			return err
		}
		path, _ := pathOf(it.Key[prefixLen:])
		return store.Scan(tx, versionPrefix(p, path), visitVersion)
	})
}

// OutgoingMoves are the moves away from one name, oldest first.
type OutgoingMoves struct {
	Moves   []Move
	Numbers map[dsv.ShareSet]uint64 // the Version.Number of each version that has moved
}

// LastOffset returns the offset of the last move's purge, or 0 without a move.
func (d OutgoingMoves) LastOffset() int64 {
	if len(d.Moves) == 0 {
		return 0
	}
	return d.Moves[len(d.Moves)-1].PurgeOffset()
}

// ReadOutgoingMoves finds the moves away from a name. It reads all versions of the name, including purged ones.
func ReadOutgoingMoves(tx store.Txn, p dsv.Partition, path dsv.Path) (OutgoingMoves, error) {
	d := OutgoingMoves{Numbers: map[dsv.ShareSet]uint64{}}
	type version struct {
		set    dsv.ShareSet
		number uint64
	}
	var sinceLastMove []version
	err := store.Scan(tx, versionPrefix(p, path), func(it store.Row) error {
		row, err := unmarshal[metapb.VersionRow](it)
		if err != nil {
			return err
		}
		set, err := dsv.ShareSetFromBytes(row.GetShareSet())
		if err != nil {
			return corrupt(it.Key, err)
		}
		_, n, _ := versionOfKey(it.Key)
		sinceLastMove = append(sinceLastMove, version{set, n})
		move, ok := moveIn(path, n, row)
		if !ok {
			return nil
		}
		d.Moves = append(d.Moves, move)
		for _, v := range sinceLastMove {
			if move.Includes(v.number) {
				d.Numbers[v.set] = v.number
			}
		}
		sinceLastMove = nil
		return nil
	})
	return d, err
}
