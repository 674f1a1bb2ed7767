package meta

import (
	"cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Exists reports whether a secret has a version or metadata. A purged one has neither, but keeps its row.
func Exists(s *metapb.SecretRow) bool { return LastPublicNumber(s) > 0 || s.GetRevision() > 0 }

// LastPublicNumber returns the number by which callers know the last version of a secret, or 0 if it has none.
func LastPublicNumber(s *metapb.SecretRow) uint64 { return s.GetLastVersion() - s.GetPurgedTo() }

// Lineage returns the namespaces above one, from the top, and then that namespace itself.
func Lineage(ns dsv.Namespace) (list []dsv.Namespace) {
	text := ns.String()
	for i := range len(text) {
		if text[i] == '/' {
			above, _ := dsv.ParseNamespace(text[:i]) // Whole segments of a namespace are one too.
			list = append(list, above)
		}
	}
	return append(list, ns)
}

// LookupLimits returns a namespace's own limits.
func LookupLimits(tx store.Txn, p dsv.Partition, ns dsv.Namespace) (*metapb.Limits, error) {
	limits, _, err := get[metapb.Limits](tx, limitsKey(p, ns))
	return limits, err
}

// EffectiveLimits returns the combined limits of a namespace and those above it, or nil if there are none.
// It reads other partitions, so no record's effect may depend on it: a PREPARE carries the result.
func EffectiveLimits(tx store.Txn, partitions int, ns dsv.Namespace) (all *metapb.Limits, _ error) {
	for _, each := range Lineage(ns) {
		limits, err := LookupLimits(tx, PartitionOf(each, partitions), each)
		if err != nil {
			return nil, err
		}
		all = CombineLimits(all, limits)
	}
	return all, nil
}

// CombineLimits returns the effective limits where both a and b apply, or nil if there are none.
func CombineLimits(a, b *metapb.Limits) *metapb.Limits {
	return newLimits(
		max(a.GetMaxVersions(), b.GetMaxVersions()),
		minSet(a.GetTtlS(), b.GetTtlS()),
		a.GetCasRequired() || b.GetCasRequired(),
		a.GetNoDestroy() || b.GetNoDestroy(),
	)
}

func newLimits(maxVersions, ttl uint32, casRequired, noDestroy bool) *metapb.Limits {
	if maxVersions == 0 && ttl == 0 && !casRequired && !noDestroy {
		return nil
	}
	limits := &metapb.Limits{MaxVersions: maxVersions, TtlS: ttl, CasRequired: casRequired}
	if noDestroy {
		limits.NoDestroy = &noDestroy
	}
	return limits
}

// minSet is min for numbers of which 0 means "not set".
func minSet[T uint32 | int64](a, b T) T { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// limitsAfter returns old with the fields that c sets.
func limitsAfter(old *metapb.Limits, c *metapb.MetadataChange) *metapb.Limits {
	return newLimits(
		*cmp.Or(c.MaxVersions, new(old.GetMaxVersions())),
		*cmp.Or(c.TtlS, new(old.GetTtlS())),
		*cmp.Or(c.CasRequired, new(old.GetCasRequired())),
		*cmp.Or(c.NoDestroy, new(old.GetNoDestroy())),
	)
}

// mayChangeLimits reports whether the caller has the right to make a change. Even removing max_versions can destroy
// versions, because a lower limit of a namespace applies then.
func mayChangeLimits(old *metapb.Limits, c *metapb.MetadataChange) bool {
	after := limitsAfter(old, c)
	return c.GetMayDestroy() || after.GetMaxVersions() == old.GetMaxVersions() && after.GetNoDestroy() == old.GetNoDestroy()
}

// setLimits decides a transaction whose one operation is SET_LIMITS.
func (m *machine) setLimits(t *transaction, out *metapb.TxRow) ([]*opState, error) {
	op := t.Msg.GetOps()[0]
	c := op.GetOptions().GetMetadata()
	old, err := LookupLimits(m.tx, m.p, t.NS)
	if err != nil {
		return nil, err
	}
	if !mayChangeLimits(old, c) {
		reject(out, dsv.CodeDenied, 1)
		return nil, nil
	}
	// The sync mark does not cover the lock, so that a copy can be locked and still follow its source.
	setByOthers := newLimits(old.GetMaxVersions(), old.GetTtlS(), old.GetCasRequired(), false) != nil && old.GetSyncMark() == ""
	if hasSyncMark(op) && setByOthers {
		reject(out, dsv.CodeExists, 1)
		return nil, nil
	}
	after := limitsAfter(old, c)
	onlyLock := c.MaxVersions == nil && c.TtlS == nil && c.CasRequired == nil
	switch {
	case after == nil:
	case hasSyncMark(op):
		after.SyncMark = new(op.GetOptions().GetSyncMark())
	case onlyLock && old != nil:
		after.SyncMark = old.SyncMark
	}
	if inheritance := m.inheritanceAfter(old.GetInheritance(), t); inheritance != nil {
		after = cmp.Or(after, new(metapb.Limits))
		after.Inheritance = inheritance
	}
	out.State = metapb.TxState_COMMITTED
	out.Results = []*metapb.OpResult{{Kind: op.GetKind()}}
	return []*opState{{op: op}}, m.replace(limitsKey(m.p, t.NS), after)
}

// maySetMetadata is the precondition of an operation's change of metadata. It also notes the new labels.
func (m *machine) maySetMetadata(s *opState) (_ dsv.Code, err error) {
	c, row := s.op.GetOptions().GetMetadata(), s.secret.row
	switch {
	case c == nil:
		return "", nil
	case c.GetIfExists() && !Exists(row), changesDue(s.op) && !row.GetLive():
		return dsv.CodeNotFound, nil
	case c.IfRevision != nil && c.GetIfRevision() != row.GetRevision():
		return dsv.CodeRevisionMismatch, nil
	case !mayChangeLimits(row.GetLimits(), c):
		return dsv.CodeDenied, nil
	case !changesLabels(c):
		return "", nil
	}
	s.labels, err = m.labelsAfter(s.path, c)
	if err != nil {
		return "", err
	}
	if len(s.labels) > dsv.MaxLabels {
		return dsv.CodeTooManyLabels, nil
	}
	detaches, err := m.detaches(s)
	if detaches {
		return dsv.CodeLocked, nil
	}
	return "", err
}

// setMetadata makes an operation's change of metadata, if it has one.
func (m *machine) setMetadata(s *opState) error {
	c, row := s.op.GetOptions().GetMetadata(), s.secret.row
	if c == nil {
		return nil
	}
	m.touch(s)
	row.FirstSetUs = cmp.Or(row.GetFirstSetUs(), row.GetLastSetUs())
	row.Revision++
	row.Limits = limitsAfter(row.GetLimits(), c)
	if !changesLabels(c) {
		return nil
	}
	return m.setLabels(s, s.labels)
}

// changesDue reports whether an operation changes the due date of a version that exists.
func changesDue(op *metapb.Op) bool { return op.GetKind() == metapb.OpKind_SET_METADATA && hasDue(op) }

// setDue makes an operation's change of the last version's due date, if it has one.
func (m *machine) setDue(s *opState, res *metapb.OpResult) error {
	if !changesDue(s.op) {
		return nil
	}
	v, err := m.version(s.path, s.secret.row.GetLastVersion())
	if err != nil {
		return err
	}
	due := s.op.GetOptions().GetDueUs()
	v.row.DueUs = due
	s.secret.row.DueUs = due
	res.DueUs = due
	return m.put(v.key, v.old, v.row)
}

// touch records the time of a change of metadata or flags, or of a purge. The time only rises, so a Diff can detect
// that a snapshot lacks such a change.
func (m *machine) touch(s *opState) {
	s.secret.row.LastSetUs = max(s.secret.row.GetLastSetUs()+1, m.head.GetTUs())
}

// limits returns the limits that an operation obeys.
func (s *opState) limits() *metapb.Limits {
	return CombineLimits(s.secret.row.GetLimits(), s.inherited)
}

// trim destroys the versions that max_versions has no room for.
func (s *opState) trim() {
	row, keep := s.secret.row, uint64(s.limits().GetMaxVersions())
	if keep == 0 || LastPublicNumber(row) <= keep {
		return
	}
	row.TrimmedTo = max(row.GetTrimmedTo(), row.GetLastVersion()-keep)
	if row.GetTrimmedTo() > row.GetDestroyedTo() {
		s.destroyThrough(row.GetTrimmedTo())
	}
}

// purge destroys all versions, hides them from callers, and removes the metadata. The rows of the versions stay and
// their numbers are never used again, because holders, repairs and withheld records refer to versions by these numbers.
func (m *machine) purge(s *opState, res *metapb.OpResult) error {
	row := s.secret.row
	if LastPublicNumber(row) > 0 {
		if err := m.destroy(s, res); err != nil {
			return err
		}
	}
	m.touch(s)
	row.PurgedTo = row.GetLastVersion()
	row.TrimmedTo = 0
	row.Limits = nil
	row.Revision = 0
	row.FirstSetUs = 0
	row.Importing = false
	return m.setLabels(s, nil)
}
