package coordinator

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/server/replica"
	"github.com/dsvault/dsv/internal/store"
)

// maxMoves bounds the way of one version, since forged rows could lead in a circle.
const maxMoves = 1000

// moveFinder follows versions from name to name, for one query of the audit log.
type moveFinder struct {
	rep   *replica.Replica
	known map[dsv.Path]meta.Departures
}

// find is the Moved of a query's configuration. What it cannot read counts as moved to an unknown place, so that no
// leaked value is called destroyed in error.
func (f moveFinder) find(path dsv.Path, set dsv.ShareSet) (to dsv.Path, state string, moved bool) {
	err := f.rep.View(func(tx store.Txn) error {
		left, err := f.departures(tx, path)
		n, found := left.Numbers[set]
		if err != nil || !found {
			return err
		}
		moved = true
		to, state, err = f.follow(tx, path, n)
		return err
	})
	if err != nil {
		return dsv.Path{}, "", true
	}
	return to, state, moved
}

func (f moveFinder) follow(tx store.Txn, path dsv.Path, n uint64) (_ dsv.Path, state string, _ error) {
	for range maxMoves {
		left, err := f.departures(tx, path)
		if err != nil {
			return path, "", err
		}
		i := slices.IndexFunc(left.Moves, func(m meta.Move) bool { return m.Took(n) })
		if i < 0 {
			state, err = f.stateAt(tx, path, n)
			return path, state, err
		}
		path, n = left.Moves[i].To, left.Moves[i].InCopy(n)
	}
	return dsv.Path{}, "", nil
}

// departures reads the versions of a name again only if it has moved since.
func (f moveFinder) departures(tx store.Txn, path dsv.Path) (_ meta.Departures, err error) {
	p := f.rep.PartitionOf(path.NS)
	secret, _, err := meta.LookupSecret(tx, p, path)
	if err != nil || secret.GetMovedOffset() == f.known[path].LastOffset() {
		return f.known[path], err
	}
	f.known[path], err = meta.ReadDepartures(tx, p, path)
	return f.known[path], err
}

// stateAt returns no state while this node has not applied the whole copy.
func (f moveFinder) stateAt(tx store.Txn, path dsv.Path, n uint64) (string, error) {
	p := f.rep.PartitionOf(path.NS)
	secret, _, err := meta.LookupSecret(tx, p, path)
	if err != nil || secret.GetImporting() {
		return "", err
	}
	v, ok, err := meta.LookupVersion(tx, p, path, n)
	if !ok {
		return "", err
	}
	return auditState(v, secret.GetLastVersion()), nil
}
