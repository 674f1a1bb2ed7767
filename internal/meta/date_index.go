package meta

import (
	"bytes"
	"encoding/binary"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// dates are the times by which a secret is indexed. 0 is none.
type dates struct{ expires, due int64 }

func datesOf(row *metapb.SecretRow) dates { return dates{row.GetExpiresUs(), row.GetDueUs()} }

// expiryValue is the value of each row of the index of expiries.
var expiryValue = []byte{1}

// indexDates moves a secret in the indexes of expiries and of due dates.
func (m *machine) indexDates(path dsv.Path, before, after dates) error {
	if before == after {
		return nil
	}
	err := m.moveRow(before.expires, after.expires, expiryValue, func(at int64) []byte { return expiryKey(m.p, path, at) })
	if err != nil {
		return err
	}
	name := secretKey(m.p, path)[prefixLen:]
	return m.moveRow(before.due, after.due, name, func(at int64) []byte { return dueKey(m.p, name, at) })
}

// moveRow moves a row of an index from one time to another.
func (m *machine) moveRow(before, after int64, value []byte, keyAt func(int64) []byte) error {
	if before == after {
		return nil
	}
	if before != 0 {
		if err := m.remove(keyAt(before), value); err != nil {
			return err
		}
	}
	if after == 0 {
		return nil
	}
	return m.putRaw(keyAt(after), nil, value)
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

// ExpiredKeys returns the secrets of a namespace that expire after one instant, and by another.
func ExpiredKeys(tx store.Txn, p dsv.Partition, ns dsv.Namespace, after, by int64) (keys []dsv.Key, err error) {
	first := expiryKey(p, dsv.Path{NS: ns}, after+1)
	err = store.Walk(tx, expiryPrefix(p, ns), store.Page{From: first, Limit: store.PageRows}, func(it store.Row) (bool, error) {
		expires, err := expiryOfKey(it.Key)
		if err != nil || expires > by {
			return false, err
		}
		key, err := dsv.ParseKey(string(it.Key[len(first):]))
		if err != nil {
			return false, corrupt(it.Key, err)
		}
		keys = append(keys, key)
		return true, nil
	})
	return keys, err
}

// NextExpiringNamespace is NextNamespace for those in which a secret has an expiry, past or future.
func NextExpiringNamespace(tx store.Txn, p dsv.Partition, prefix, after string) (dsv.Namespace, error) {
	return nextNamespace(tx, p, kindExpiry, prefix, after)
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

// EachDue calls visit with each secret of a partition that has a due date and is not deleted.
func EachDue(tx store.Txn, p dsv.Partition, visit func(path dsv.Path, due int64) error) error {
	return store.Scan(tx, rowKey(p, kindDue, 0), func(it store.Row) error {
		path, ok := pathOf(it.Value)
		if !ok || len(it.Key) < prefixLen+8 {
			return corrupt(it.Key, "not a due date")
		}
		return visit(path, int64(binary.BigEndian.Uint64(it.Key[prefixLen:])^signBit))
	})
}
