package meta

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// A namespace with no_destroy is locked, and so are all namespaces below it. Those lie in other partitions, so the
// effect of a record cannot depend on the lock. Instead, holders refuse to prepare what the lock forbids.

// keepAll is the max_versions of a write under a lock. The greatest limit counts, so that write trims nothing.
// End-to-end clients of release 0.4 copy it into their PREPAREs, which they would not do with a field of its own.
const keepAll = 1<<32 - 1

// needsLock reports whether the PREPARE is void below format.Locks.
func (p *Prepare) needsLock() bool { return slices.ContainsFunc(p.Msg.GetOps(), changesLock) }

func changesLock(op *metapb.Op) bool {
	c := op.GetOptions().GetMetadata()
	return c != nil && c.NoDestroy != nil
}

// LockOver returns the highest namespace that locks ns, or the zero one.
func LockOver(tx store.Txn, partitions int, ns dsv.Namespace) (dsv.Namespace, error) {
	for _, each := range Lineage(ns) {
		limits, err := LookupLimits(tx, PartitionOf(each, partitions), each)
		if err != nil || limits.GetNoDestroy() {
			return each, err
		}
	}
	return dsv.Namespace{}, nil
}

// InheritedLimits is EffectiveLimits in the form that a PREPARE carries.
func InheritedLimits(tx store.Txn, partitions int, ns dsv.Namespace) (*metapb.Limits, error) {
	limits, err := EffectiveLimits(tx, partitions, ns)
	if limits.GetNoDestroy() {
		limits.NoDestroy = nil
		limits.MaxVersions = keepAll
	}
	return limits, err
}

// Trims reports whether writes that carry these limits destroy old versions.
func Trims(carried *metapb.Limits) bool {
	return carried.GetMaxVersions() != 0 && carried.GetMaxVersions() != keepAll
}

// WritesTrim is Trims for all limits of a secret.
func WritesTrim(tx store.Txn, partitions int, path dsv.Path) (bool, error) {
	secret, _, err := LookupSecret(tx, PartitionOf(path.NS, partitions), path)
	if err != nil {
		return false, err
	}
	inherited, err := InheritedLimits(tx, partitions, path.NS)
	return Trims(CombineLimits(secret.GetLimits(), inherited)), err
}
