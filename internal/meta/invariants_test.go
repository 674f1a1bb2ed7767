package meta

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

func broken(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrBroken, fmt.Sprintf(format, args...))
}

// AssertInvariants reads a whole partition. The numbers are those of
// docs/design/invariants.md. It returns ErrBroken unless
//
//   - the versions of each secret are 1 to m (I3),
//   - intervals are ordered, disjoint and fit the secret's row (I10),
//   - each share set belongs to one version,
//   - every idempotency key leads to an outcome,
//   - the stores are in order, and
//   - the digest of the head is that of the rows.
func AssertInvariants(tx store.Txn, p dsv.Partition) error {
	a := audit{tx: tx, p: p, sets: make(map[dsv.ShareSet]string)}
	var err error
	if a.head, err = ReadHead(tx, p); err != nil {
		return err
	}
	for _, check := range [...]func() error{a.digest, a.secrets, a.transactions, a.answers, a.stores} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

type audit struct {
	tx   store.Txn
	p    dsv.Partition
	head Head
	sets map[dsv.ShareSet]string // share set -> the version that has it
}

func (a *audit) rows(kind byte, visit func(store.Row) error) error {
	return store.Walk(a.tx, rowKey(a.p, kind, 0), store.Page{Limit: store.PageRows}, func(it store.Row) (bool, error) {
		return true, visit(it)
	})
}

func (a *audit) digest() error {
	d, err := DigestOf(a.tx, a.p)
	if err != nil {
		return err
	}
	if d != a.head.Digest {
		return broken("partition %d at %d: running digest %x, of the rows %x", a.p, a.head.Offset, a.head.Digest, d)
	}
	return nil
}

func (a *audit) secrets() error {
	c, _, err := ReadConfig(a.tx, a.p)
	if err != nil {
		return err
	}
	versions := 0
	err = a.rows(kindSecret, func(it store.Row) error {
		path, ok := pathOf(it.Key[prefixLen:])
		if !ok {
			return corrupt(it.Key, "not a secret")
		}
		if PartitionOf(path.NS, c.Partitions) != a.p {
			return broken("%s lies in partition %d", path, a.p)
		}
		s, _, err := LookupSecret(a.tx, a.p, path)
		if err != nil {
			return err
		}
		vs, err := History(a.tx, a.p, path, nil)
		if err != nil {
			return err
		}
		versions += len(vs)
		return a.secret(path, s, vs)
	})
	if err != nil {
		return err
	}
	total, err := a.tx.Count(rowKey(a.p, kindVersion, 0))
	if err == nil && total != versions {
		err = broken("partition %d: %d versions of secrets, %d version rows", a.p, versions, total)
	}
	return err
}

func (a *audit) secret(path dsv.Path, s *metapb.SecretRow, vs []Version) error {
	if s.LastVersion == 0 || s.LastVersion != uint64(len(vs)) {
		return broken("%s: last version %d, but %d versions", path, s.LastVersion, len(vs))
	}
	if s.ChangedOffset < 0 || s.ChangedOffset > a.head.Offset {
		return broken("%s: changed at %d, head at %d", path, s.ChangedOffset, a.head.Offset)
	}
	end := int64(0) // of the latest interval; -1 once one is open
	for i, v := range vs {
		name := fmt.Sprintf("%s@%d", path, v.Number)
		if v.Number != uint64(i+1) {
			return broken("%s: a gap or double, it is number %d", name, i+1)
		}
		if other, ok := a.sets[v.ShareSet]; ok {
			return broken("%s and %s have one share set", name, other)
		}
		a.sets[v.ShareSet] = name
		if len(v.Intervals) == 0 {
			return broken("%s: no interval", name)
		}
		for _, iv := range v.Intervals {
			if end < 0 || iv.From < max(end, 1) || (iv.To != 0 && iv.To <= iv.From) {
				return broken("%s: interval %v after %d", name, iv, end)
			}
			if end = iv.To; iv.To == 0 {
				end = -1
			}
		}
	}
	return a.boundary(path, s, vs[len(vs)-1])
}

// boundary compares the secret's row with its last version.
func (a *audit) boundary(path dsv.Path, s *metapb.SecretRow, last Version) error {
	iv := last.Intervals[len(last.Intervals)-1]
	want := iv.To
	if iv.To == 0 {
		want = iv.From
	}
	switch {
	case s.Live != last.Live():
		return broken("%s: live %v, but its last interval is %v", path, s.Live, iv)
	case s.Live && last.Destroyed:
		return broken("%s: live and destroyed", path)
	case s.BoundaryUs != want:
		return broken("%s: boundary %d, but its last interval is %v", path, s.BoundaryUs, iv)
	}
	return nil
}

func (a *audit) transactions() error {
	m := machine{tx: a.tx, p: a.p}
	if _, err := m.loadHead(); err != nil {
		return err
	}
	return a.rows(kindTx, func(it store.Row) error {
		id, ok := txOfKey(it.Key)
		if !ok {
			return corrupt(it.Key, "not a txid")
		}
		if id.T0 < m.head.GetClearedUs() {
			return broken("%s: nothing will remove it, all below T0 = %d is taken as cleared away", id, m.head.GetClearedUs())
		}
		return nil
	})
}

func (a *audit) answers() error {
	return a.rows(kindIdem, func(it store.Row) error {
		id, err := dsv.TxIDFromBytes(it.Value)
		if err != nil {
			return corrupt(it.Key, err)
		}
		row, b, err := get[metapb.TxRow](a.tx, txKey(id))
		if err != nil {
			return err
		}
		want := idemKey(a.p, row.GetNamespace(), row.GetCaller(), row.GetIdempotencyKey())
		if b == nil || string(want) != string(it.Key) || len(row.GetDuplicateOf()) > 0 {
			return broken("idempotency row %x leads to %s, which has no such answer", it.Key, id)
		}
		return nil
	})
}

func (a *audit) stores() error {
	row, _, err := get[metapb.StoresRow](a.tx, storesKey(a.p))
	if err != nil {
		return err
	}
	for i, e := range row.GetStores() {
		if e.GetNumber() == 0 || (i > 0 && row.GetStores()[i-1].GetNode() >= e.GetNode()) {
			return broken("the store of %s has no number, or is out of order", e.GetNode())
		}
	}
	return nil
}
