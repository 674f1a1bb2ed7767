package meta

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Version is one version of a secret.
type Version struct {
	Path            dsv.Path
	Number          uint64 // is never used again; see PublicNumber
	ShareSet        dsv.ShareSet
	Intervals       []Interval // ordered, disjoint
	RequestedAt     int64      // the request's own time, µs
	Author          string
	PaddedSize      int
	Digests         [][]byte // SHA-256 of each shard, rank order; nil once destroyed
	Destroyed       bool     // its share set is gone for good
	CommittedOffset int64    // of its own COMMIT
	ShareSetE       int64    // the clock E at that COMMIT
	Holders         []uint32 // ranks that had acknowledged at that COMMIT; nil once destroyed

	Destruction              *metapb.Destruction // nil if it is not known; only History knows it for all versions
	ofAll                    *metapb.Destruction
	CompromisedShards        int // how many different shards of it an attacker has; only History sets it
	CompromisedBeforeDestroy int // for a destroyed version, whose CompromisedShards is 0, an upper bound of the same
	exposure                 metapb.Exposure

	JSON     bool
	Expires  int64          // µs; 0 = never. Intervals and Live ignore it: see At
	Renewed  int64          // µs, when a write of the same value has last set Expires; 0 = never
	Due      int64          // µs; 0 = none
	Deleted  *metapb.Stamp  // not nil if its value is hidden
	Imported *metapb.Stamp  // not nil if it was written elsewhere
	Trimmed  bool           // max_versions has destroyed it
	Last     bool           // its secret has no later version, and no import is about to bring one
	Labeled  bool           // its secret has labels
	Limits   *metapb.Limits // its secret's own
	purgedTo uint64
}

// PublicNumber returns the number by which callers know the version. Public numbers start from 1 again after a purge.
func (v Version) PublicNumber() uint64 { return v.Number - min(v.purgedTo, v.Number) }

// PublicNumberOf is Version.PublicNumber for the version in a result.
func PublicNumberOf(r *metapb.OpResult) uint64 {
	return r.GetVersion() - min(r.GetPurgedTo(), r.GetVersion())
}

// Interval is [From, To) in µs; To 0 = open.
type Interval struct {
	From, To               int64
	UndeletedBy, DeletedBy string // who began or ended it in that way
}

// Live reports whether the version is current.
func (v Version) Live() bool {
	return len(v.Intervals) > 0 && v.Intervals[len(v.Intervals)-1].To == 0
}

// Covers reports whether an instant lies in the interval.
func (iv Interval) Covers(t int64) bool { return iv.From <= t && (iv.To == 0 || t < iv.To) }

// LookupSecret returns the row of a secret, or an empty row and false if the secret never existed.
func LookupSecret(tx store.Txn, p dsv.Partition, path dsv.Path) (*metapb.SecretRow, bool, error) {
	s, old, err := get[metapb.SecretRow](tx, secretKey(p, path))
	if err != nil {
		return nil, false, err
	}
	return s, old != nil, nil
}

// LookupVersion returns a version, also a destroyed one; false if it never
// existed.
func LookupVersion(tx store.Txn, p dsv.Partition, path dsv.Path, n uint64) (Version, bool, error) {
	s, ok, err := LookupSecret(tx, p, path)
	if err != nil || !ok {
		return Version{}, false, err
	}
	return versionOf(s, tx, p, path, n)
}

// LookupByPublicNumber is LookupVersion by the number that callers know. 0 stands for the last version, live or not. A
// secret has no last version while it is being imported.
func LookupByPublicNumber(tx store.Txn, p dsv.Partition, path dsv.Path, n uint64) (Version, bool, error) {
	s, _, err := LookupSecret(tx, p, path)
	if n == 0 && !s.GetImporting() {
		n = LastPublicNumber(s)
	}
	if err != nil || n == 0 || n > LastPublicNumber(s) {
		return Version{}, false, err
	}
	return versionOf(s, tx, p, path, s.GetPurgedTo()+n)
}

func versionOf(s *metapb.SecretRow, tx store.Txn, p dsv.Partition, path dsv.Path, n uint64) (Version, bool, error) {
	key := versionKey(p, path, n)
	value, err := store.Value(tx, key)
	if err != nil || value == nil {
		return Version{}, false, err
	}
	v, err := versionOfRow(s, tx, p, store.Row{Key: key, Value: value})
	return v, err == nil, err
}

func versionOfRow(s *metapb.SecretRow, tx store.Txn, p dsv.Partition, it store.Row) (Version, error) {
	path, n, ok := versionOfKey(it.Key)
	if !ok {
		return Version{}, corrupt(it.Key, "not a version")
	}
	row, err := unmarshal[metapb.VersionRow](it)
	if err != nil {
		return Version{}, err
	}
	set, err := dsv.ShareSetFromBytes(row.GetShareSet())
	if err != nil {
		return Version{}, corrupt(it.Key, err)
	}
	v := Version{
		Path: path, Number: n, ShareSet: set, RequestedAt: AppendTime(row.GetRequestedAtUs()), Author: row.GetAuthor(),
		PaddedSize: int(row.GetPaddedSize()), Digests: row.GetDigests(), Destroyed: row.GetDestroyed(),
		CommittedOffset: row.GetCommittedOffset(), ShareSetE: row.GetShareSetEUs(), Holders: row.GetHolders(),
		Destruction: row.GetDestruction(), ofAll: row.GetDestructionOfAll(), exposure: row.GetExposure(),
		JSON: row.GetJson(), Expires: row.GetExpiresUs(), Renewed: row.GetRenewedUs(), Due: row.GetDueUs(), Deleted: row.GetDeleted(), Imported: row.GetImported(),
		Trimmed: n <= s.GetTrimmedTo(), Last: n == s.GetLastVersion() && !s.GetImporting(),
		Labeled: s.GetLabeled(), Limits: s.GetLimits(), purgedTo: s.GetPurgedTo(),
	}
	if n <= s.GetDestroyedTo() {
		v.Destroyed, v.Digests, v.Holders = true, nil, nil
	}
	if v.Intervals, err = intervalsOf(tx, p, path, n, row); err != nil {
		return Version{}, err
	}
	return v, nil
}

// intervalsOf reads the earlier intervals of a version, if it has any, and adds
// the newest.
func intervalsOf(tx store.Txn, p dsv.Partition, path dsv.Path, n uint64, row *metapb.VersionRow) ([]Interval, error) {
	out := make([]Interval, 0, 1+row.GetEarlier())
	if row.GetEarlier() > 0 {
		prefix := intervalPrefix(p, path, n)
		err := store.Walk(tx, prefix, store.Page{Limit: store.PageRows}, func(it store.Row) (bool, error) {
			iv, err := unmarshal[metapb.Interval](it)
			out = append(out, Interval{iv.GetFromUs(), iv.GetToUs(), iv.GetUndeletedBy(), iv.GetDeletedBy()})
			return true, err
		})
		if err == nil && len(out) != int(row.GetEarlier()) {
			err = corrupt(prefix, "intervals are missing")
		}
		if err != nil {
			return nil, err
		}
	}
	if iv := row.GetInterval(); iv != nil {
		out = append(out, Interval{iv.GetFromUs(), iv.GetToUs(), iv.GetUndeletedBy(), iv.GetDeletedBy()})
	}
	return out, nil
}

// Newest returns the live version, even if it has expired; false if the secret is not live.
func Newest(tx store.Txn, p dsv.Partition, path dsv.Path) (Version, bool, error) {
	s, ok, err := LookupSecret(tx, p, path)
	if err != nil || !ok || !s.Live {
		return Version{}, false, err
	}
	v, ok, err := versionOf(s, tx, p, path, s.LastVersion)
	if err == nil && !ok {
		err = corrupt(versionKey(p, path, s.LastVersion), "missing")
	}
	return v, ok, err
}

// IsPlain reports whether a secret has a last version, live or not, that is not marked as JSON.
func IsPlain(tx store.Txn, p dsv.Partition, path dsv.Path) (bool, error) {
	s, _, err := LookupSecret(tx, p, path)
	if err != nil {
		return false, err
	}
	return isPlain(tx, p, path, s)
}

func isPlain(tx store.Txn, p dsv.Partition, path dsv.Path, s *metapb.SecretRow) (bool, error) {
	if LastPublicNumber(s) == 0 {
		return false, nil
	}
	v, _, err := get[metapb.VersionRow](tx, versionKey(p, path, s.GetLastVersion()))
	return !v.GetJson(), err
}

// AsOf returns the version that was current at time t, destroyed or not; false
// if none was. The answer is final for t below the head's T.
func AsOf(tx store.Txn, p dsv.Partition, path dsv.Path, t int64) (Version, bool, error) {
	s, ok, err := LookupSecret(tx, p, path)
	if err != nil || !ok {
		return Version{}, false, err
	}
	found, err := lastBegunBy(s, tx, p, path, t)
	if err != nil || !slices.ContainsFunc(found.At(t).Intervals, func(iv Interval) bool { return iv.Covers(t) }) {
		return Version{}, false, err
	}
	return found, true, nil
}

// lastBegunBy returns the last version that began by t, or the zero Version. Only the last version ever gets another
// interval, so all intervals of one version lie before those of the next, and a binary search finds it.
func lastBegunBy(s *metapb.SecretRow, tx store.Txn, p dsv.Partition, path dsv.Path, t int64) (found Version, _ error) {
	lo, hi := s.GetPurgedTo(), s.LastVersion
	for lo < hi {
		mid := lo + (hi-lo+1)/2
		v, ok, err := versionOf(s, tx, p, path, mid)
		if err == nil && (!ok || len(v.Intervals) == 0) {
			err = corrupt(versionKey(p, path, mid), "no version or interval")
		}
		if err != nil {
			return Version{}, err
		}
		if v.Intervals[0].From <= t {
			lo, found = mid, v
		} else {
			hi = mid - 1
		}
	}
	return found, nil
}

// History returns the versions of a secret that are not purged, oldest first. If count is not nil, it is called with
// each version, and an error from it stops the read.
func History(tx store.Txn, p dsv.Partition, path dsv.Path, count func(Version) error) ([]Version, error) {
	return HistoryAfter(tx, p, path, 0, count)
}

// HistoryAfter is History for the versions whose Number exceeds after.
func HistoryAfter(
	tx store.Txn, p dsv.Partition, path dsv.Path, after uint64, count func(Version) error,
) ([]Version, error) {
	return readHistory(tx, p, path, after, count, func([]byte) bool { return false })
}

// readHistory is HistoryAfter. Of the leading rows for which isOld reports true, it decodes only the last.
func readHistory(
	tx store.Txn, p dsv.Partition, path dsv.Path, after uint64, count func(Version) error, isOld func(row []byte) bool,
) (versions []Version, err error) {
	s, ok, err := LookupSecret(tx, p, path)
	if err != nil || !ok {
		return nil, err
	}
	exposed, err := exposuresOf(tx, p)
	if err != nil {
		return nil, err
	}
	add := func(it store.Row) error {
		v, err := versionOfRow(s, tx, p, it)
		if shards := exposed.shardsAt(v.CommittedOffset, v.exposure); v.Destroyed {
			v.CompromisedBeforeDestroy = shards
		} else {
			v.CompromisedShards = shards
		}
		if versions = append(versions, v); err == nil && count != nil {
			err = count(v)
		}
		return err
	}
	var lastOld store.Row
	page := store.Page{After: versionKey(p, path, max(after, s.GetPurgedTo())), Limit: store.PageRows}
	err = store.Walk(tx, versionPrefix(p, path), page, func(it store.Row) (bool, error) {
		switch {
		case len(versions) > 0:
		case isOld(it.Value):
			lastOld = it
			return true, nil
		case lastOld.Key != nil:
			if err := add(lastOld); err != nil {
				return false, err
			}
		}
		return true, add(it)
	})
	if err == nil && len(versions) == 0 && lastOld.Key != nil {
		err = add(lastOld)
	}
	var all *metapb.Destruction
	for i, v := range slices.Backward(versions) {
		if all = cmp.Or(v.ofAll, all); v.Destruction == nil && v.Number > all.GetAfter() {
			versions[i].Destruction = all
		}
	}
	return versions, err
}

// CompromisedBeforePurge returns the highest CompromisedBeforeDestroy of the versions that purges have removed from a
// name, or 0 if there are none.
func CompromisedBeforePurge(tx store.Txn, p dsv.Partition, path dsv.Path) (most int, _ error) {
	s, _, err := LookupSecret(tx, p, path)
	if err != nil || s.GetPurgedTo() == 0 {
		return 0, err
	}
	exposed, err := exposuresOf(tx, p)
	if err != nil {
		return 0, err
	}
	err = store.Walk(tx, versionPrefix(p, path), store.Page{Limit: store.PageRows}, func(it store.Row) (bool, error) {
		v, err := versionOfRow(s, tx, p, it)
		if err != nil || v.Number > s.GetPurgedTo() {
			return false, err
		}
		most = max(most, exposed.shardsAt(v.CommittedOffset, v.exposure))
		return true, nil
	})
	return most, err
}

// ShareSets returns the share sets of the versions of a secret that follow the number after, limit at most.
func ShareSets(tx store.Txn, p dsv.Partition, path dsv.Path, after uint64, limit int) (sets []dsv.ShareSet, err error) {
	// In Badger, each scan sorts all that its transaction has written, so one for each purge would take quadratic time.
	for n := after + 1; len(sets) < limit; n++ {
		it := store.Row{Key: versionKey(p, path, n)}
		if it.Value, err = store.Value(tx, it.Key); err != nil || it.Value == nil {
			return sets, err
		}
		row, err := unmarshal[metapb.VersionRow](it)
		if err != nil {
			return nil, err
		}
		set, err := dsv.ShareSetFromBytes(row.GetShareSet())
		if err != nil {
			return nil, corrupt(it.Key, err)
		}
		sets = append(sets, set)
	}
	return sets, nil
}

// eachSecret calls visit for each secret of a partition in the order of their keys, with its stored and its decoded row.
func eachSecret(tx store.Txn, p dsv.Partition, visit func(store.Row, dsv.Path, *metapb.SecretRow) error) error {
	return store.Scan(tx, rowKey(p, kindSecret, 0), func(it store.Row) error {
		row, err := unmarshal[metapb.SecretRow](it)
		if err != nil {
			return err
		}
		path, ok := pathOf(it.Key[prefixLen:])
		if !ok {
			return corrupt(it.Key, "not a secret")
		}
		return visit(it, path, row)
	})
}
