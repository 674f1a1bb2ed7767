package meta

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
)

// No record marks the moment at which a version expires. Its secret's row still says that it is live, and whoever
// reads the row compares with a clock: a record with T, a coordinator with its own.

// Expired reports whether an expiry, which is 0 if there is none, has come at now.
func Expired(expires, now int64) bool { return expires != 0 && expires <= now }

// At returns the version as it appears at now: once it has expired, its open interval ends at the expiry.
func (v Version) At(now int64) Version {
	if v.Live() && Expired(v.Expires, now) {
		v.Intervals = slices.Clone(v.Intervals)
		v.Intervals[len(v.Intervals)-1].To = v.Expires
	}
	return v
}

// live reports whether a secret is live by the log's clock.
func (m *machine) live(s *opState) bool {
	return s.secret.row.GetLive() && !Expired(s.secret.row.GetExpiresUs(), m.head.GetTUs())
}

// expiry returns when a version expires that the operation writes or undeletes at from. If neither the operation
// nor a limit says so, the version keeps an old expiry that still lies ahead.
func (s *opState) expiry(from, old int64) int64 {
	end := s.op.GetOptions().GetExpiresUs()
	if ttl := minSet(s.op.GetOptions().GetTtlS(), s.limits().GetTtlS()); ttl > 0 {
		end = minSet(end, from+int64(ttl)*dsv.MicrosPerSecond)
	}
	switch {
	case end != 0:
		return max(end, from+1)
	case old > from:
		return old
	}
	return 0
}

// expiryValue is the value of each row of the index of expiries.
var expiryValue = []byte{1}

// indexExpiry moves a secret in the index of expiries.
func (m *machine) indexExpiry(path dsv.Path, before, after int64) error {
	if before == after {
		return nil
	}
	if before != 0 {
		if err := m.remove(expiryKey(m.p, path, before), expiryValue); err != nil {
			return err
		}
	}
	if after == 0 {
		return nil
	}
	return m.putRaw(expiryKey(m.p, path, after), nil, expiryValue)
}

func expiryOfKey(key []byte) (int64, error) {
	_, rest, _ := bytes.Cut(key[prefixLen:], []byte{0})
	if len(rest) <= 8 {
		return 0, corrupt(key, "not an expiry")
	}
	return int64(binary.BigEndian.Uint64(rest) ^ signBit), nil
}

// NextExpiry returns the first expiry in a namespace that comes after an instant, or 0 if there is none.
func NextExpiry(tx store.Txn, p dsv.Partition, ns dsv.Namespace, after int64) (int64, error) {
	rows, _, err := tx.Scan(expiryPrefix(p, ns), store.Page{From: expiryKey(p, dsv.Path{NS: ns}, after+1), Limit: 1})
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	return expiryOfKey(rows[0].Key)
}

// EachExpiry calls visit with the expiry, past or future, of each secret of a partition that has one and is not deleted.
func EachExpiry(tx store.Txn, p dsv.Partition, visit func(expires int64)) error {
	return store.Scan(tx, rowKey(p, kindExpiry, 0), func(it store.Row) error {
		expires, err := expiryOfKey(it.Key)
		if err == nil {
			visit(expires)
		}
		return err
	})
}
