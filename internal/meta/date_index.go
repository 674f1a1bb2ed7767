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

// indexValue is the value of each row of an index of dates.
var indexValue = []byte{1}

// indexDates moves a secret in the indexes of expiries and of due dates.
func (m *machine) indexDates(path dsv.Path, before, after dates) error {
	if err := m.indexDate(kindExpiry, path, before.expires, after.expires); err != nil {
		return err
	}
	return m.indexDate(kindDue, path, before.due, after.due)
}

func (m *machine) indexDate(kind byte, path dsv.Path, before, after int64) error {
	if before == after {
		return nil
	}
	if before != 0 {
		if err := m.remove(dateKey(m.p, kind, path, before), indexValue); err != nil {
			return err
		}
	}
	if after == 0 {
		return nil
	}
	return m.putRaw(dateKey(m.p, kind, path, after), nil, indexValue)
}

// dateOfKey is the inverse of dateKey.
func dateOfKey(key []byte) (dsv.Path, int64, error) {
	ns, rest, _ := bytes.Cut(key[prefixLen:], []byte{0})
	if len(rest) <= 8 {
		return dsv.Path{}, 0, corrupt(key, "not a date")
	}
	path, err := dsv.ParsePath(string(ns), string(rest[8:]))
	if err != nil {
		return dsv.Path{}, 0, corrupt(key, err)
	}
	return path, int64(binary.BigEndian.Uint64(rest) ^ signBit), nil
}

// NextExpiry returns the first expiry in a namespace that comes after an instant, or 0 if there is none.
func NextExpiry(tx store.Txn, p dsv.Partition, ns dsv.Namespace, after int64) (int64, error) {
	from := dateKey(p, kindExpiry, dsv.Path{NS: ns}, after+1)
	rows, _, err := tx.Scan(datePrefix(p, kindExpiry, ns), store.Page{From: from, Limit: 1})
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	_, expires, err := dateOfKey(rows[0].Key)
	return expires, err
}

// EachExpiry calls visit with the expiry, past or future, of each secret of a partition that has one and is not deleted.
func EachExpiry(tx store.Txn, p dsv.Partition, visit func(expires int64)) error {
	return eachDate(tx, p, kindExpiry, func(_ dsv.Path, expires int64) error {
		visit(expires)
		return nil
	})
}

// EachDue calls visit with each secret of a partition that has a due date and is not deleted.
func EachDue(tx store.Txn, p dsv.Partition, visit func(path dsv.Path, due int64) error) error {
	return eachDate(tx, p, kindDue, visit)
}

func eachDate(tx store.Txn, p dsv.Partition, kind byte, visit func(dsv.Path, int64) error) error {
	return store.Scan(tx, rowKey(p, kind, 0), func(it store.Row) error {
		path, date, err := dateOfKey(it.Key)
		if err != nil {
			return err
		}
		return visit(path, date)
	})
}
