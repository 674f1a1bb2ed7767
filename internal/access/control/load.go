package control

import (
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// ReadHead returns the head of the control topic.
func ReadHead(tx store.Txn) (meta.Head, error) {
	offset, _, err := ReadOffset(tx)
	if err != nil {
		return meta.Head{}, err
	}
	return readHead(tx, offset)
}

// ReadSettings calls visit with each setting that is kept in memory, and returns their revision. After ErrDigest, none
// of them may be used. Unlike VerifyDigest, it accepts a store with neither settings nor a digest.
func ReadSettings(tx store.Txn, visit func(auth.Change)) (revision uint64, err error) {
	_, revision, err = ReadOffset(tx)
	if err != nil {
		return 0, asDamage(err)
	}
	return revision, verifyDigest(tx, emptyDigest(), visit)
}

// WatchPrefixes returns the prefixes of the rows that ReadEvent needs.
func WatchPrefixes() [][]byte { return [][]byte{[]byte(settingsPrefix), []byte(offsetKey)} }

// ReadEvent returns what a commit changes in memory, and the revision after it. It returns false for a commit that
// cannot come from Apply, which always advances the offset.
func ReadEvent(event store.Event) (revision uint64, changed []auth.Change, ok bool) {
	add := func(c auth.Change) { changed = append(changed, c) }
	for _, row := range event.Rows {
		var err error
		switch k, id := kindOf(row.Key); {
		case string(row.Key) == offsetKey:
			_, revision, err = decodeOffset(row.Value)
			ok = true
		case k == nil:
		case row.Value == nil:
			add(auth.Change{Type: k.Name(), ID: id})
		default:
			err = k.readRow(id, row.Value, new(digest), add)
		}
		if err != nil {
			return 0, nil, false
		}
	}
	return revision, changed, ok
}

// Indexes returns the indexes of all kinds of settings.
func Indexes() []datastore.Index {
	var indexes []datastore.Index
	for _, k := range kinds {
		indexes = append(indexes, k)
	}
	return indexes
}
