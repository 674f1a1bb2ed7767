package meta

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// DestroyedVersion is a version that one snapshot has, and that is destroyed in a later snapshot.
type DestroyedVersion struct {
	Path                dsv.Path
	Number              uint64   // see Version.Number
	PublicNumber        uint64   // the number by which callers know it in the earlier snapshot
	Set                 string   // its share set
	Live                bool     // it is the current version in the earlier snapshot
	ExplicitlyDestroyed bool     // by a destroy or a purge; otherwise only by max_versions or a move
	MovedTo             dsv.Path // its next name, if it has moved. ExplicitlyDestroyed then ignores other partitions: use a DestroyIndex
}

// Moved reports whether a move has taken the version from its name.
func (e DestroyedVersion) Moved() bool { return e.MovedTo != dsv.Path{} }

// Survivors collects the versions of a snapshot that are not destroyed, to find those that are destroyed in a later
// snapshot. Add the chunks in order. The zero value is ready to use.
type Survivors struct {
	secrets secretRows
	bySet   map[string]DestroyedVersion
}

// secretRows has the SecretRows of a snapshot that were read so far. They come before all rows of versions.
type secretRows map[dsv.Path]*metapb.SecretRow

// read stores the secrets of a chunk, and calls visit with each of its versions.
func (s secretRows) read(chunk *metapb.Chunk, visit func(dsv.Path, uint64, *metapb.VersionRow)) {
	for _, r := range chunk.GetRows() {
		key := r.GetKey()
		if len(key) < prefixLen {
			continue
		}
		switch key[prefixLen-1] {
		case kindSecret:
			if path, secret, _ := facts(r); secret != nil {
				s[path] = secret
			}
		case kindVersion:
			v := new(metapb.VersionRow)
			if path, n, ok := versionOfKey(key); ok && proto.Unmarshal(r.GetValue(), v) == nil {
				visit(path, n, v)
			}
		}
	}
}

// Add processes the next chunk.
func (s *Survivors) Add(chunk *metapb.Chunk) error {
	if s.bySet == nil {
		s.secrets, s.bySet = secretRows{}, map[string]DestroyedVersion{}
	}
	s.secrets.read(chunk, func(path dsv.Path, n uint64, v *metapb.VersionRow) {
		secret, set := s.secrets[path], string(v.GetShareSet())
		if !v.GetDestroyed() && n > secret.GetDestroyedTo() {
			live := secret.GetLive() && n == secret.GetLastVersion()
			s.bySet[set] = DestroyedVersion{Path: path, Number: n, PublicNumber: n - secret.GetPurgedTo(), Set: set, Live: live}
		}
	})
	return nil
}

// DestroyedIn returns the survivors that are destroyed in a later snapshot. read must call its argument with the chunks
// of that snapshot in order, and may restart from the first.
func (s *Survivors) DestroyedIn(read func(each func(*metapb.Chunk) error) error) ([]DestroyedVersion, error) {
	secrets := secretRows{}
	var result []DestroyedVersion
	found := map[string]bool{} // the share sets in ended
	var destroys DestroyIndex
	visit := func(path dsv.Path, n uint64, v *metapb.VersionRow) {
		e, ok := s.bySet[string(v.GetShareSet())]
		same := ok && e.Path == path && e.Number == n
		destroyed := v.GetDestroyed() || n <= secrets[path].GetDestroyedTo()
		if same && destroyed && !found[e.Set] {
			result = append(result, e)
			found[e.Set] = true
		}
	}
	err := read(func(chunk *metapb.Chunk) error {
		secrets.read(chunk, visit)
		return destroys.Add(chunk)
	})

	for i, e := range result {
		move, _ := destroys.moveOf(e.Path, e.Number)
		result[i].MovedTo = move.To
		result[i].ExplicitlyDestroyed = destroys.ExplicitlyDestroyed(e.Path, e.Number)
	}
	return result, err
}

// MarkDestroyed destroys a version in a copy of a snapshot, as a DESTROY that names it would. No record describes this
// change, so the result can only serve as the snapshot with which a rebuilt log begins.
func MarkDestroyed(tx store.Txn, p dsv.Partition, path dsv.Path, n uint64) error {
	m := &machine{tx: tx, p: p}
	if _, err := m.loadHead(); err != nil {
		return err
	}
	s, err := m.loadOp(path, &metapb.Op{Versions: []uint64{n}})
	if err != nil {
		return err
	}
	if s.secret.old == nil {
		return fmt.Errorf("%w: %s has versions, but no row", ErrBroken, path)
	}
	v, err := m.version(path, n)
	if err != nil {
		return err
	}

	row := s.secret.row
	before := datesOf(row)
	s.named = []*versionState{v}
	if err := m.destroy(s, new(metapb.OpResult)); err != nil {
		return err
	}
	if err := m.indexDates(path, before, datesOf(row)); err != nil {
		return err
	}
	row.ChangedOffset = m.head.GetOffset()
	if err := m.put(s.secret.key, s.secret.old, row); err != nil {
		return err
	}
	return m.storeHead()
}
