package meta

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// An attacker who compromises a member has the shards of its rank, for all versions up to that time. The member that
// takes over the rank has the same shards, so compromising it too reveals nothing more about those versions.

// compromiseOffsets has for each rank of a partition the offset at which it was last reported as compromised, or 0. It
// is nil if no rank ever was.
type compromiseOffsets []int64

// exposures has what is needed to compute how far the versions of a partition are exposed.
type exposures struct {
	compromisedAt compromiseOffsets
	imported      int64 // the offset of the newest import of an exposed version, or 0
	k             int   // is set with imported
}

func exposuresOf(tx store.Txn, p dsv.Partition) (exposures, error) {
	row, _, err := get[metapb.ConfigRow](tx, configKey(p))
	t := exposures{compromisedAt: row.GetCompromisedBefore(), imported: row.GetExposedImport()}
	if err != nil || t.imported == 0 {
		return t, err
	}
	document, err := unmarshal[metapb.ConfigDocument](store.Row{Key: configKey(p), Value: row.GetDocument()})
	t.k = int(document.GetK())
	return t, err
}

// newest returns the offset of the last record that can have exposed a version, or 0.
func (t exposures) newest() int64 { return slices.Max(append([]int64{t.imported}, t.compromisedAt...)) }

// HasExposures reports whether any record can have exposed a version of a partition.
func HasExposures(tx store.Txn, p dsv.Partition) (bool, error) {
	t, err := exposuresOf(tx, p)
	return t.newest() > 0, err
}

// LastExposedImport returns the offset of a partition's newest import of an exposed version, or 0.
func LastExposedImport(tx store.Txn, p dsv.Partition) (int64, error) {
	t, err := exposuresOf(tx, p)
	return t.imported, err
}

// needsExposure reports whether the PREPARE is void below format.Exposure.
func (p *Prepare) needsExposure() bool {
	return slices.ContainsFunc(p.Msg.GetOps(), func(op *metapb.Op) bool {
		in := op.GetOptions().GetImported()
		return in != nil && in.Exposure != nil
	})
}

// importExposure raises the exposure of a version to that of its import.
func (m *machine) importExposure(in *metapb.Imported, v *metapb.VersionRow) error {
	if in.GetExposure() <= v.GetExposure() {
		return nil
	}
	v.Exposure = in.GetExposure()
	row, old, err := get[metapb.ConfigRow](m.tx, configKey(m.p))
	if err != nil || row.GetExposedImport() == m.in.Offset { // A batch must write this large row only once.
		return err
	}
	row.ExposedImport = m.in.Offset
	return m.put(configKey(m.p), old, row)
}

// addCompromised returns t updated with the members that the CONFIG current, which follows before, removes as
// compromised.
func (m *machine) addCompromised(t compromiseOffsets, before, current Config) compromiseOffsets {
	if before.Epoch == 0 || int(m.p) >= current.Partitions {
		return t
	}
	for _, s := range current.Compromised {
		if r := before.Rank(m.p, s); r >= 0 { // it was a member until now
			if t == nil {
				t = make(compromiseOffsets, current.Q.N)
			}
			t[r] = m.in.Offset
		}
	}
	return t
}

// ofLastVersion returns how many different shards of a secret's last version an attacker has, or 0 if it is destroyed.
func (t exposures) ofLastVersion(tx store.Txn, p dsv.Partition, path dsv.Path, s *metapb.SecretRow) (n int, err error) {
	if t.newest() == 0 || s.GetLastVersion() <= s.GetDestroyedTo() {
		return 0, nil
	}
	v, _, err := get[metapb.VersionRow](tx, versionKey(p, path, s.GetLastVersion()))
	if err != nil || v.GetDestroyed() {
		return 0, err
	}
	return t.shardsAt(v.GetCommittedOffset(), v.GetExposure()), nil
}

// shardsAt returns how many different shards an attacker has of a version that was committed at an offset. An import
// splits the value again, so shards from before and after the import do not add up.
func (t exposures) shardsAt(committed int64, imported metapb.Exposure) int {
	here := lists.Count(t.compromisedAt, func(offset int64) bool { return committed < offset })
	switch imported {
	case metapb.Exposure_NEAR:
		return max(here, t.k-1)
	case metapb.Exposure_READ:
		return max(here, t.k)
	}
	return here
}

// countOlder adds to e the versions of a secret before its last one that are not destroyed, and of which an attacker
// has k-1 shards or more.
func (t exposures) countOlder(tx store.Txn, p dsv.Partition, path dsv.Path, s *metapb.SecretRow, k int, e *Exposed) error {
	if s.GetLastVersion() <= s.GetDestroyedTo()+1 {
		return nil
	}
	page := store.Page{After: versionKey(p, path, s.GetDestroyedTo()), Limit: 16}
	return store.Walk(tx, versionPrefix(p, path), page, func(it store.Row) (bool, error) {
		v, err := unmarshal[metapb.VersionRow](it)
		_, number, _ := versionOfKey(it.Key)
		n := t.shardsAt(v.GetCommittedOffset(), v.GetExposure())
		switch {
		case err != nil || number >= s.GetLastVersion():
			return false, err
		case n < k-1: // Only an import gives a later version more compromised shards.
			return v.GetImported() != nil, nil
		case v.GetDestroyed():
		case n < k:
			e.OlderNear++
		default:
			e.OlderRead++
		}
		return true, nil
	})
}

// Exposed counts the secrets of a namespace of which an attacker has many shards.
type Exposed struct {
	NS   dsv.Namespace
	Near int // the attacker has k-1 shards of the last version
	Read int // the attacker has k or more, and can read it

	// OlderNear and OlderRead count in the same way the earlier versions that are not destroyed.
	OlderNear, OlderRead int
}

// ListExposed returns the namespaces of a partition that have such secrets, and the offset of the newest compromise.
// The import of an exposed version counts as a compromise. clean is the offset of a compromise for which an earlier
// call found no exposed secret. If that is still the newest, the scan is skipped, because only a new compromise can
// expose a secret.
func ListExposed(tx store.Txn, p dsv.Partition, k int, clean int64) (out []Exposed, lastCompromise int64, err error) {
	t, err := exposuresOf(tx, p)
	if err != nil || t.newest() == 0 {
		return nil, 0, err
	}
	if lastCompromise = t.newest(); lastCompromise == clean {
		return nil, lastCompromise, nil
	}
	err = eachSecret(tx, p, func(_ store.Row, path dsv.Path, row *metapb.SecretRow) error {
		e := Exposed{NS: path.NS}
		if len(out) > 0 && out[len(out)-1].NS == path.NS {
			e, out = out[len(out)-1], out[:len(out)-1]
		}
		n, err := t.ofLastVersion(tx, p, path, row)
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
	return out, lastCompromise, err
}
