package meta

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
)

// Location is a name and a Version.Number. Such numbers are never used again, so a Location stands for one version of one
// secret, whichever secrets have had that name before or since.
type Location struct {
	Path   dsv.Path
	Number uint64
}

// Destination returns where a move has put its last version.
func (m Move) Destination() Location { return Location{m.To, m.NumberInCopy(m.Last)} }

// maxMoves bounds how many moves of one version are followed, since forged rows could form a cycle.
const maxMoves = 1000

// Tracker follows secrets from name to name, across all partitions. It caches what it has read, and is not safe for
// concurrent use.
type Tracker struct {
	partitions int
	known      map[dsv.Path]OutgoingMoves
}

// NewTracker returns a Tracker for a cluster with so many partitions.
func NewTracker(partitions int) Tracker { return Tracker{partitions, map[dsv.Path]OutgoingMoves{}} }

func (t Tracker) partitionOf(path dsv.Path) dsv.Partition { return PartitionOf(path.NS, t.partitions) }

// OutgoingMoves is ReadOutgoingMoves with a cache. It reads the versions of a name again only if a secret has moved
// away from it since.
func (t Tracker) OutgoingMoves(tx store.Txn, path dsv.Path) (OutgoingMoves, error) {
	secret, _, err := LookupSecret(tx, t.partitionOf(path), path)
	if err != nil || secret.GetMovedOffset() == t.known[path].LastOffset() {
		return t.known[path], err
	}
	t.known[path], err = ReadOutgoingMoves(tx, t.partitionOf(path), path)
	return t.known[path], err
}

// Follow returns where a version is after all its moves, and whether it was purged there. It returns the zero Location
// after maxMoves moves.
func (t Tracker) Follow(tx store.Txn, at Location) (_ Location, purged bool, _ error) {
	for range maxMoves {
		outgoing, err := t.OutgoingMoves(tx, at.Path)
		if err != nil {
			return Location{}, false, err
		}
		i := slices.IndexFunc(outgoing.Moves, func(m Move) bool { return m.Includes(at.Number) })
		if i < 0 {
			secret, _, err := LookupSecret(tx, t.partitionOf(at.Path), at.Path)
			return at, at.Number <= secret.GetPurgedTo(), err
		}
		at = Location{outgoing.Moves[i].To, outgoing.Moves[i].NumberInCopy(at.Number)}
	}
	return Location{}, false, nil
}
