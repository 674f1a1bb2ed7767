package meta

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// DestroyIndex records which versions were destroyed explicitly, and which have only moved. It accepts rows from any
// snapshots of one log, of all partitions and in any order, since no later record undoes what it indexes. The zero
// value is ready to use.
type DestroyIndex struct {
	secrets map[dsv.Path]*destroyEntry
	moves   []Move
}

// destroyEntry records the destroys and moves of the versions of one name.
type destroyEntry struct {
	named      map[uint64]bool // destroyed by their numbers
	requested  map[uint64]bool // named by a destroy, though they were destroyed already
	lastOfAll  []uint64        // for each destroy of all versions and each purge that is no move, the last version that it destroyed
	through    uint64          // those destroys and the moves cover the versions up to this one
	movesOut   []Move          // away from this name
	lastMoveIn Move            // the last move to this name
	isRead     bool            // AddMovesOf has added all rows of this name
}

func (f *DestroyIndex) entry(path dsv.Path) *destroyEntry {
	if f.secrets == nil {
		f.secrets = map[dsv.Path]*destroyEntry{}
	}
	if f.secrets[path] == nil {
		f.secrets[path] = &destroyEntry{named: map[uint64]bool{}, requested: map[uint64]bool{}}
	}
	return f.secrets[path]
}

// Add processes a chunk of a snapshot.
func (f *DestroyIndex) Add(chunk *metapb.Chunk) error {
	for _, r := range chunk.GetRows() {
		f.AddRow(r)
	}
	return nil
}

// AddRow processes one row of a snapshot.
func (f *DestroyIndex) AddRow(r *metapb.Row) {
	key := r.GetKey()
	if len(key) < prefixLen {
		return
	}
	switch key[prefixLen-1] {
	case kindSecret:
		path, secret, _ := facts(r)
		through := secret.GetPurgedTo()
		if lastWasNoTrim := secret.GetDestroyedTo() > secret.GetTrimmedTo(); lastWasNoTrim {
			through = secret.GetDestroyedTo()
		}
		if through > 0 {
			s := f.entry(path)
			s.through = max(s.through, through)
		}
	case kindVersion:
		v := new(metapb.VersionRow)
		if path, n, ok := versionOfKey(key); ok && proto.Unmarshal(r.GetValue(), v) == nil {
			f.addVersion(path, n, v)
		}
	}
}

// AddMovesOf reads from a store what is needed to follow the versions that have moved away from a name, through any
// partitions.
func (f *DestroyIndex) AddMovesOf(tx store.Txn, partitions int, path dsv.Path) error {
	secret, _, err := LookupSecret(tx, PartitionOf(path.NS, partitions), path)
	if err != nil || secret.GetMovedOffset() == 0 {
		return err
	}
	return f.addName(tx, partitions, path)
}

// addName adds the rows of a name, and of all names to which its versions have moved.
func (f *DestroyIndex) addName(tx store.Txn, partitions int, path dsv.Path) error {
	s := f.entry(path)
	if s.isRead {
		return nil
	}
	s.isRead = true
	p := PartitionOf(path.NS, partitions)
	secret, err := store.Value(tx, secretKey(p, path))
	if err != nil || secret == nil {
		return err
	}
	f.AddRow(&metapb.Row{Key: secretKey(p, path), Value: secret})
	err = store.Scan(tx, versionPrefix(p, path), func(row store.Row) error {
		f.AddRow(&metapb.Row{Key: row.Key, Value: row.Value})
		return nil
	})
	if err != nil {
		return err
	}
	for _, move := range s.movesOut {
		if err := f.addName(tx, partitions, move.To); err != nil {
			return err
		}
	}
	return nil
}

func (f *DestroyIndex) addVersion(path dsv.Path, n uint64, v *metapb.VersionRow) {
	if v.GetDestroyed() {
		f.entry(path).named[n] = true
	}
	if v.GetDestroyRequested() {
		f.entry(path).requested[n] = true
	}
	move, moved := moveIn(path, n, v)
	switch {
	case moved:
		if _, known := f.moveOf(path, n); !known {
			s := f.entry(path)
			s.movesOut = append(s.movesOut, move)
			f.moves = append(f.moves, move)
		}
		if to := f.entry(move.To); move.CopyOffset() > to.lastMoveIn.CopyOffset() {
			to.lastMoveIn = move
		}
	case v.GetDestructionOfAll() != nil:
		s := f.entry(path)
		s.lastOfAll = append(s.lastOfAll, n)
		s.through = max(s.through, n)
	}
}

// IncompleteMoveTo returns the last move to a name, and reports whether its copy was still incomplete at an offset.
func (f *DestroyIndex) IncompleteMoveTo(path dsv.Path, offset int64) (Move, bool) {
	s := f.secrets[path]
	if s == nil || s.lastMoveIn.row == nil {
		return Move{}, false
	}
	return s.lastMoveIn, s.lastMoveIn.CopyOffset() > offset
}

// moveOf returns the move that has taken a version from a name.
func (f *DestroyIndex) moveOf(path dsv.Path, n uint64) (Move, bool) {
	if s := f.secrets[path]; s != nil {
		for _, move := range s.movesOut {
			if move.Includes(n) {
				return move, true
			}
		}
	}
	return Move{}, false
}

// moveChain returns the moves of a version from name to name. It terminates even if forged rows form a cycle.
func (f *DestroyIndex) moveChain(path dsv.Path, n uint64) (moves []Move) {
	for range f.moves {
		move, moved := f.moveOf(path, n)
		if !moved {
			break
		}
		moves = append(moves, move)
		path, n = move.To, move.NumberInCopy(n)
	}
	return moves
}

// ExplicitlyDestroyed reports whether a destroy, or a purge that is no move, has destroyed a version, under this name
// or one to which it has moved.
func (f *DestroyIndex) ExplicitlyDestroyed(path dsv.Path, n uint64) bool {
	trimmed := false
	for _, move := range f.moveChain(path, n) {
		s := f.secrets[path]
		destroyedIt := func(last uint64) bool { return n <= last && last < move.Last }
		if s.destroyedByNumber(n, trimmed) || slices.ContainsFunc(s.lastOfAll, destroyedIt) {
			return true
		}
		trimmed = trimmed || n <= move.row.GetDestroyedTo()
		path, n = move.To, move.NumberInCopy(n)
	}
	s := f.secrets[path]
	return s != nil && (s.destroyedByNumber(n, trimmed) || n <= s.through)
}

// destroyedByNumber reports whether a destroy has named a version. The copy of a trimmed version has the mark of one
// from the start, though nobody requested that.
func (s *destroyEntry) destroyedByNumber(n uint64, isCopyOfTrimmed bool) bool {
	return s.named[n] && !isCopyOfTrimmed || s.requested[n]
}

// DestroyedAfterMove reports whether a version has moved, and is explicitly destroyed.
func (f *DestroyIndex) DestroyedAfterMove(path dsv.Path, n uint64) bool {
	_, moved := f.moveOf(path, n)
	return moved && f.ExplicitlyDestroyed(path, n)
}

// TornMoves returns the moves that would leave a secret under neither name if each partition were restored to its
// offset: the old name is purged by then, and no copy is complete. It skips secrets whose versions were all destroyed
// explicitly.
func (f *DestroyIndex) TornMoves(offsets []int64) (torn []Move) {
	offsetOf := func(path dsv.Path) int64 { return offsets[PartitionOf(path.NS, len(offsets))] }
	isCopied := func(m Move) bool { return m.CopyOffset() <= offsetOf(m.To) }
	for _, move := range f.moves {
		if move.PurgeOffset() > offsetOf(move.From) || isCopied(move) {
			continue
		}
		hasLaterCopy := slices.ContainsFunc(f.moveChain(move.From, move.Last), isCopied)
		if !hasLaterCopy && !f.allExplicitlyDestroyed(move) {
			torn = append(torn, move)
		}
	}
	return torn
}

// allExplicitlyDestroyed reports whether every version of a move was destroyed explicitly. The row may be forged, so it
// checks at most MaxDestroyed versions, and reports false if there are more.
func (f *DestroyIndex) allExplicitlyDestroyed(move Move) bool {
	versions := move.Last - move.row.GetDestroyedTo()
	for i := range min(versions, MaxDestroyed) {
		if !f.ExplicitlyDestroyed(move.From, move.Last-i) {
			return false
		}
	}
	return versions <= MaxDestroyed
}
