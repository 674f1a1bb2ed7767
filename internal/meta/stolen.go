package meta

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Whoever steals a member's machine has the shards of its rank, of all versions until then. The member that takes
// over that rank has the same shards, so a second theft there tells nothing more about these versions.

// thefts has for each rank the place of the newest theft in a partition, 0 before one. It is nil before
// the first.
type thefts []int64

func theftsOf(tx store.Txn, p dsv.Partition) (thefts, error) {
	row, _, err := get[metapb.ConfigRow](tx, configKey(p))
	return row.GetStolen(), err
}

// stolenBy returns t with the thefts that now tells of, which follows before.
func (m *machine) stolenBy(t thefts, before, now Config) thefts {
	if before.Epoch == 0 || int(m.p) >= now.Partitions {
		return t
	}
	for _, s := range now.Stolen {
		if r := before.Rank(m.p, s); r >= 0 { // it was a member until now
			if t == nil {
				t = make(thefts, now.Q.N)
			}
			t[r] = m.in.Offset
		}
	}
	return t
}

// of returns how many different shards of the last version of a secret thieves have, 0 if it is destroyed.
func (t thefts) of(tx store.Txn, p dsv.Partition, path dsv.Path, s *metapb.SecretRow) (n int, err error) {
	if t == nil || s.GetLastVersion() <= s.GetDestroyedTo() {
		return 0, nil
	}
	v, _, err := get[metapb.VersionRow](tx, versionKey(p, path, s.GetLastVersion()))
	if err != nil || v.GetDestroyed() {
		return 0, err
	}
	return t.shardsAt(v.GetCommittedOffset()), nil
}

// shardsAt returns how many different shards thieves have of a version that was committed at an offset.
func (t thefts) shardsAt(committed int64) int {
	return lists.Count(t, func(place int64) bool { return committed < place })
}

// countOlder adds to e the versions of a secret before its last one that are not destroyed, and of which thieves
// have k-1 shards or more.
func (t thefts) countOlder(tx store.Txn, p dsv.Partition, path dsv.Path, s *metapb.SecretRow, k int, e *Exposed) error {
	if s.GetLastVersion() <= s.GetDestroyedTo()+1 {
		return nil
	}
	page := store.Page{After: versionKey(p, path, s.GetDestroyedTo()), Limit: 16}
	return store.Walk(tx, versionPrefix(p, path), page, func(it store.Row) (bool, error) {
		v, err := unmarshal[metapb.VersionRow](it)
		_, number, _ := versionOfKey(it.Key)
		n := t.shardsAt(v.GetCommittedOffset())
		switch {
		case err != nil || n < k-1 || number >= s.GetLastVersion(): // No later version has more stolen shards.
			return false, err
		case v.GetDestroyed():
		case n < k:
			e.OlderNear++
		default:
			e.OlderRead++
		}
		return true, nil
	})
}

// Exposed counts the secrets of a namespace of which thieves have many shards.
type Exposed struct {
	NS   dsv.Namespace
	Near int // they have k-1 shards of the last version
	Read int // they have k or more

	// OlderNear and OlderRead count in the same way the earlier versions that are not destroyed.
	OlderNear, OlderRead int
}

// ListExposed returns the namespaces of a partition that have such secrets, and the place of the
// newest theft. clean is the place of a theft for which an earlier call found none. If that is still
// the newest theft, it skips the scan, because only a new theft can expose a secret.
func ListExposed(tx store.Txn, p dsv.Partition, k int, clean int64) (out []Exposed, theft int64, err error) {
	t, err := theftsOf(tx, p)
	if err != nil || t == nil {
		return nil, 0, err
	}
	if theft = slices.Max(t); theft == clean {
		return nil, theft, nil
	}
	err = store.Scan(tx, rowKey(p, kindSecret, 0), func(it store.Row) error {
		row, err := unmarshal[metapb.SecretRow](it)
		if err != nil {
			return err
		}
		path, ok := pathOf(it.Key[prefixLen:])
		if !ok {
			return corrupt(it.Key, "not a secret")
		}
		e := Exposed{NS: path.NS}
		if len(out) > 0 && out[len(out)-1].NS == path.NS {
			e, out = out[len(out)-1], out[:len(out)-1]
		}
		n, err := t.of(tx, p, path, row)
		if err != nil {
			return err
		}
		switch {
		case n >= k:
			e.Read++
		case n == k-1:
			e.Near++
		}
		err = t.countOlder(tx, p, path, row, k, &e)
		if e != (Exposed{NS: path.NS}) {
			out = append(out, e)
		}
		return err
	})
	return out, theft, err
}
