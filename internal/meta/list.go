package meta

import (
	"bytes"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// maxListedLabels is how many bytes of labels end a page of a List early.
const maxListedLabels = 1 << 20

// Listed is one secret of a List.
type Listed struct {
	Key               dsv.Key
	Version           uint64 // the last one, as callers know it
	Live              bool
	Changed           int64 // offset of the record that decided its newest change
	Boundary          int64 // when one of its versions last became current, or ceased to be
	CompromisedShards int   // how many different shards of that version an attacker has
	Expires           int64
	Due               int64
	Labels            dsv.Labels // if the query asks for them

	SyncMark string
	Purged   bool
	Moved    bool // a secret has moved away from this name at some time
}

// ListQuery selects the secrets of a List.
type ListQuery struct {
	NS      dsv.Namespace
	Prefix  string // of the keys
	After   string // only greater keys; "" for the first page
	Limit   int    // 0 = no limit
	Deleted bool   // also secrets that are not live
	Since   int64  // only those that a record after this offset has changed

	Now          int64 // a secret that has expired by then is not live
	ExpiredAfter int64 // if not 0, an expiry after this and by Now counts as a change
	ExpiresBy    int64 // if not 0, only secrets that expire or are due by then, also if they have expired
	Purged       bool  // with Deleted, also secrets that were purged
	WithLabels   bool  // labels are read

	// Matches is nil, or reports whether a secret with these labels is listed. It needs WithLabels.
	Matches func(dsv.Labels) bool

	// Hides is nil, or reports whether a key is left out. Such a key does not count towards Limit.
	Hides func(dsv.Key) bool
}

// selects reports whether a secret matches the query, apart from its labels.
func (q ListQuery) selects(row *metapb.SecretRow) bool {
	expires := row.GetExpiresUs()
	expired := Expired(expires, q.Now)
	justExpired := expired && q.ExpiredAfter != 0 && expires > q.ExpiredAfter
	switch {
	case row.GetChangedOffset() <= q.Since && !justExpired, !Exists(row) && !q.Purged:
		return false
	case q.ExpiresBy != 0:
		return Expired(minSet(expires, row.GetDueUs()), q.ExpiresBy)
	}
	return q.Deleted || row.GetLive() && !expired
}

// List returns the secrets that q selects, in byte order of their keys. more means that another page follows: call List
// again with After set to the last key.
func List(tx store.Txn, p dsv.Partition, q ListQuery) (names []Listed, more bool, err error) {
	page := store.Page{Limit: store.PageRows}
	if q.Limit > 0 {
		page.Limit = min(q.Limit+1, store.PageRows)
	}
	if q.After != "" {
		page.After = append(secretPrefix(p, q.NS, len(q.After)), q.After...)
	}
	return listRows(tx, p, q, func(visit func(store.Row) (bool, error)) error {
		return store.Walk(tx, append(secretPrefix(p, q.NS, len(q.Prefix)), q.Prefix...), page, visit)
	})
}

// ListAmong is List without a scan: it looks only at the given keys, which it reorders. It ignores q.Prefix and q.After.
func ListAmong(tx store.Txn, p dsv.Partition, q ListQuery, keys []dsv.Key) (names []Listed, more bool, err error) {
	slices.SortFunc(keys, func(a, b dsv.Key) int { return strings.Compare(a.String(), b.String()) })
	return listRows(tx, p, q, func(visit func(store.Row) (bool, error)) (err error) {
		for _, key := range slices.Compact(keys) {
			it := store.Row{Key: secretKey(p, dsv.Path{NS: q.NS, Key: key})}
			if it.Value, err = store.Value(tx, it.Key); err != nil {
				return err
			}
			if it.Value == nil {
				continue
			}
			if wanted, err := visit(it); err != nil || !wanted {
				return err
			}
		}
		return nil
	})
}

// listRows returns the secrets that q selects among the rows that walk visits, as store.Walk does.
func listRows(
	tx store.Txn, p dsv.Partition, q ListQuery, walk func(visit func(store.Row) (bool, error)) error,
) (names []Listed, more bool, err error) {
	base := secretPrefix(p, q.NS, 0)
	exposed, err := exposuresOf(tx, p)
	if err != nil {
		return nil, false, err
	}
	labelBytes := 0
	err = walk(func(it store.Row) (bool, error) {
		row, err := unmarshal[metapb.SecretRow](it)
		if err != nil {
			return false, err
		}
		key, err := dsv.ParseKey(string(it.Key[len(base):]))
		if err != nil {
			return false, corrupt(it.Key, err)
		}
		if !q.selects(row) || q.Hides != nil && q.Hides(key) {
			return true, nil
		}
		l := Listed{Key: key, Version: LastPublicNumber(row), Changed: row.GetChangedOffset(), Expires: row.GetExpiresUs()}
		l.Boundary = row.GetBoundaryUs()
		l.Due = row.GetDueUs()
		l.SyncMark = row.GetSyncMark()
		l.Purged = !Exists(row)
		l.Moved = row.GetMovedOffset() != 0
		l.Live = row.GetLive() && !Expired(l.Expires, q.Now)
		if q.WithLabels && row.GetLabeled() {
			if l.Labels, err = LookupLabels(tx, p, dsv.Path{NS: q.NS, Key: key}); err != nil {
				return false, err
			}
		}
		if q.Matches != nil && !q.Matches(l.Labels) {
			return true, nil
		}
		if q.Limit > 0 && (len(names) == q.Limit || labelBytes > maxListedLabels) {
			more = true
			return false, nil
		}
		l.CompromisedShards, err = exposed.ofLastVersion(tx, p, dsv.Path{NS: q.NS, Key: l.Key}, row)
		names = append(names, l)
		for name, value := range l.Labels.All() {
			labelBytes += len(name) + len(value)
		}
		return true, err
	})
	return names, more, err
}

// LastChangeUpTo returns the highest offset, up to a given one, at which a secret of a namespace has its newest change,
// or -1. It scans the namespace.
func LastChangeUpTo(tx store.Txn, p dsv.Partition, ns dsv.Namespace, offset int64) (int64, error) {
	last := int64(-1)
	err := store.Scan(tx, secretPrefix(p, ns, 0), func(it store.Row) error {
		row, err := unmarshal[metapb.SecretRow](it)
		if changed := row.GetChangedOffset(); changed <= offset {
			last = max(last, changed)
		}
		return err
	})
	return last, err
}

// NextNamespace returns the first namespace of a partition that has ever had a secret, begins with
// prefix and is greater than after; the zero one if there is none.
func NextNamespace(tx store.Txn, p dsv.Partition, prefix, after string) (dsv.Namespace, error) {
	return nextNamespace(tx, p, kindSecret, prefix, after)
}

// nextNamespace is NextNamespace for a kind of rows whose keys begin with a namespace and a zero byte.
func nextNamespace(tx store.Txn, p dsv.Partition, kind byte, prefix, after string) (dsv.Namespace, error) {
	key := func(text string) []byte { return append(rowKey(p, kind, len(text)), text...) }
	rows, _, err := tx.Scan(key(prefix), store.Page{From: key(after + "\x01"), Limit: 1})
	if err != nil || len(rows) == 0 {
		return dsv.Namespace{}, err
	}
	name, _, found := bytes.Cut(rows[0].Key[prefixLen:], []byte{0})
	ns, err := dsv.ParseNamespace(string(name))
	if err != nil || !found {
		return dsv.Namespace{}, corrupt(rows[0].Key, "not a secret")
	}
	return ns, nil
}

// Versions returns one page of at most limit versions of a partition, in key order, including old and destroyed ones.
// after is nil for the first page, and then the next that the previous call returned. next is nil on the last page.
func Versions(tx store.Txn, p dsv.Partition, after []byte, limit int) (vs []Version, next []byte, err error) {
	items, more, err := tx.Scan(rowKey(p, kindVersion, 0), store.Page{Limit: limit, After: after})
	if err != nil {
		return nil, nil, err
	}
	var of dsv.Path
	var s *metapb.SecretRow
	tx = InOrder(tx)
	for _, it := range items {
		if path, _, _ := versionOfKey(it.Key); path != of {
			if s, _, err = LookupSecret(tx, p, path); err != nil {
				return nil, nil, err
			}
			of = path
		}
		v, err := versionOfRow(s, tx, p, it)
		if err != nil {
			return nil, nil, err
		}
		vs = append(vs, v)
	}
	if more {
		next = items[len(items)-1].Key
	}
	return vs, next, nil
}
