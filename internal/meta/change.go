package meta

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// change writes what a committed transaction changes. It adds one result for each
// operation to out.
func (m *machine) change(t *transaction, states []*opState, out *metapb.TxRow) error {
	out.State = metapb.TxState_COMMITTED
	for i, s := range states {
		row := s.secret.row
		res := &metapb.OpResult{Key: s.op.GetKey(), Kind: s.op.GetKind(), PurgedTo: row.GetPurgedTo()}
		out.Results = append(out.Results, res)
		if s.op.GetKind() == metapb.OpKind_KEEP {
			s.reportKept(res, t.config.Level)
			continue
		}
		if t.config.Level.Has(format.Authors) && len(t.Msg.GetCaller()) <= maxAuthor {
			s.author = t.Msg.GetCaller()
		}
		s.byImport = t.config.Level.Has(format.Gone) && hasSyncMark(s.op)
		before := datesOf(row)
		if err := m.setMetadata(s); err != nil {
			return err
		}
		if err := m.changeVersions(t, s, i, res); err != nil {
			return err
		}
		if err := m.indexDates(s.path, before, datesOf(row)); err != nil {
			return err
		}
		res.Labeled = row.GetLabeled()
		row.ChangedOffset = m.in.Offset
		row.SyncMark = s.op.GetOptions().GetSyncMark()
		if err := m.put(s.secret.key, s.secret.old, row); err != nil {
			return err
		}
	}
	return m.putCallerName(t.Msg)
}

// changeVersions applies operation i to the versions of a secret.
func (m *machine) changeVersions(t *transaction, s *opState, i int, res *metapb.OpResult) error {
	switch s.op.GetKind() {
	case metapb.OpKind_CREATE, metapb.OpKind_UPDATE, metapb.OpKind_PUT:
		return m.addVersion(t, s, i, res)
	case metapb.OpKind_RENEW:
		return m.renew(s, res)
	case metapb.OpKind_DELETE:
		return m.closeLive(s, nil, res)
	case metapb.OpKind_UNDELETE:
		return m.reopen(s, s.named[0], res)
	case metapb.OpKind_DESTROY:
		if t.config.Level.Has(format.TrimmedDestroys) {
			if err := m.markTrimmed(s); err != nil {
				return err
			}
		}
		if t.config.Level.Has(format.CopyDestroys) {
			if err := m.markCopies(s); err != nil {
				return err
			}
		}
		return m.destroy(s, res)
	case metapb.OpKind_DELETE_VERSIONS:
		return m.deleteVersions(s, res)
	case metapb.OpKind_UNDELETE_VERSIONS:
		return m.undeleteVersions(s, res)
	case metapb.OpKind_PURGE:
		if t.config.Level.Has(format.Gone) {
			if err := m.noteMoveOfDestroyed(s); err != nil {
				return err
			}
		}
		return m.purge(s, res)
	case metapb.OpKind_IMPORT, metapb.OpKind_IMPORT_DESTROYED:
		return m.importVersion(t, s, i, res)
	case metapb.OpKind_IMPORT_AMEND:
		return m.amend(s, res)
	case metapb.OpKind_SET_METADATA:
		res.Version = s.secret.row.GetLastVersion()
		return m.setDue(s, res)
	}
	return fmt.Errorf("%w: operation kind %d", ErrBroken, s.op.GetKind())
}

// boundary returns the time at which the current record opens or closes an interval of the secret. That is the clock T,
// but at least 1 µs after the previous boundary, so that no interval is empty while T stands still.
func (m *machine) boundary(s *opState) int64 {
	return max(s.secret.row.GetBoundaryUs()+1, m.head.GetTUs())
}

// addVersion adds the next version. The interval of the one before ends where the new
// one begins.
func (m *machine) addVersion(t *transaction, s *opState, i int, res *metapb.OpResult) error {
	from, row := m.boundary(s), s.secret.row
	v := m.newVersion(t, i)
	v.Interval = &metapb.Interval{FromUs: from}
	v.ExpiresUs = s.expiry(from, 0)
	if row.GetLive() {
		old, err := m.version(s.path, row.GetLastVersion())
		if err != nil {
			return err
		}
		if t.config.Level.Has(format.Due) {
			res.Replaced = replacedOptions(old.row)
		}
		if s.op.GetInheritsDates() && !Expired(old.row.GetExpiresUs(), from) {
			v.ExpiresUs, v.DueUs = s.renewedDates(old.row, from)
		}
		if err := m.closeAt(s, old, from, ""); err != nil {
			return err
		}
	}
	if t.config.Level.Has(format.Gone) && justMoved(row) {
		res.Replaced = &metapb.Replaced{Moved: true}
	}
	row.LastVersion++
	s.makeLive(v, res)
	s.trim()
	return m.put(versionKey(m.p, s.path, row.GetLastVersion()), nil, v)
}

// replacedOptions returns the options of v that a new version does not carry over, or nil if v has none.
func replacedOptions(v *metapb.VersionRow) *metapb.Replaced {
	if !v.GetJson() && v.GetExpiresUs() == 0 && v.GetDueUs() == 0 {
		return nil
	}
	return &metapb.Replaced{Json: v.GetJson(), ExpiresUs: v.GetExpiresUs(), DueUs: v.GetDueUs()}
}

// newVersion returns the row of the version that operation i adds, still without an interval.
func (m *machine) newVersion(t *transaction, i int) *metapb.VersionRow {
	op := t.Msg.GetOps()[i]
	return &metapb.VersionRow{
		ShareSet:        dsv.ShareSet{Tx: t.Tx, Op: uint16(i)}.Bytes(),
		RequestedAtUs:   t.Msg.GetRequestedAtUs(),
		Author:          t.Msg.GetCaller(),
		PaddedSize:      op.GetPaddedSize(),
		Digests:         op.GetDigests(),
		CommittedOffset: m.in.Offset,
		ShareSetEUs:     m.head.GetEUs(),
		Holders:         t.acked,
		Json:            op.GetOptions().GetJson(),
		DueUs:           op.GetOptions().GetDueUs(),
	}
}

// makeLive marks a secret as live. v is its last version, whose newest interval is open.
func (s *opState) makeLive(v *metapb.VersionRow, res *metapb.OpResult) {
	row, from := s.secret.row, v.GetInterval().GetFromUs()
	row.Live, row.BoundaryUs, row.ExpiresUs = true, from, v.GetExpiresUs()
	res.Version, res.ValidFromUs, res.ExpiresUs = row.GetLastVersion(), from, v.GetExpiresUs()
	row.DueUs = v.GetDueUs()
	res.DueUs = v.GetDueUs()
}

// putRemovedVersion stores a version that was deleted or destroyed. If it is the live one, its interval is closed.
func (m *machine) putRemovedVersion(s *opState, v *versionState, res *metapb.OpResult) error {
	if v.n == s.secret.row.GetLastVersion() && s.secret.row.GetLive() {
		return m.closeLive(s, v, res)
	}
	return m.put(v.key, v.old, v.row)
}

// closeLive ends the open interval, for DELETE and for DESTROY of the live version. v
// is that version, or nil if it is not read yet.
func (m *machine) closeLive(s *opState, v *versionState, res *metapb.OpResult) error {
	row := s.secret.row
	to := m.boundary(s)
	if err := m.closeAt(s, v, to, s.author); err != nil {
		return err
	}
	res.Version, res.ValidToUs = row.GetLastVersion(), minSet(to, row.GetExpiresUs())
	row.BoundaryUs = to
	s.clearLive()
	return nil
}

// clearLive notes in the row of a secret that no interval is open.
func (s *opState) clearLive() {
	row := s.secret.row
	row.Live = false
	row.ExpiresUs = 0
	row.DueUs = 0
}

// closeAt ends the open interval of the live version at a given time, or at its expiry if that is not later.
func (m *machine) closeAt(s *opState, v *versionState, to int64, deletedBy string) error {
	if v == nil {
		var err error
		if v, err = m.version(s.path, s.secret.row.GetLastVersion()); err != nil {
			return err
		}
	}
	if v.row.GetInterval() == nil || v.row.GetInterval().GetToUs() != 0 {
		return corrupt(v.key, "a live version without an open interval")
	}
	if Expired(v.row.GetExpiresUs(), to) {
		to, deletedBy = v.row.GetExpiresUs(), ""
	}
	v.row.Interval.ToUs, v.row.Interval.DeletedBy = to, deletedBy
	return m.put(v.key, v.old, v.row)
}

// reopen gives the last version a new interval, and moves its previous interval to a separate row.
func (m *machine) reopen(s *opState, v *versionState, res *metapb.OpResult) error {
	from := m.boundary(s)
	if s.secret.row.GetLive() { // It has expired.
		v.row.Interval.ToUs = v.row.GetExpiresUs()
	}
	if err := m.put(intervalKey(m.p, s.path, v.n, v.row.GetEarlier()), nil, v.row.GetInterval()); err != nil {
		return err
	}
	v.row.Earlier++
	v.row.Interval = &metapb.Interval{FromUs: from, UndeletedBy: s.author}
	v.row.Deleted = nil
	v.row.ExpiresUs = s.expiry(from, v.row.GetExpiresUs())
	s.makeLive(v.row, res)
	return m.put(v.key, v.old, v.row)
}

// destroy marks versions as destroyed. A destroy of all versions sets one number in the secret's row. Versions that are
// named individually get a mark in their own rows, and lose their digests, acknowledgements and due dates. If the live
// version is destroyed, its interval is closed.
func (m *machine) destroy(s *opState, res *metapb.OpResult) error {
	row := s.secret.row
	var by *metapb.Destruction
	if s.author != "" {
		by = &metapb.Destruction{By: s.author, AtUs: m.boundary(s), After: row.GetDestroyedTo(), ByImport: s.byImport}
	}
	res.Version = s.highest
	if len(s.op.GetVersions()) == 0 {
		s.destroyThrough(row.GetLastVersion())
		v, err := m.version(s.path, row.GetLastVersion())
		if err != nil || s.destroyedAfter == v.n {
			return err
		}
		v.row.DestructionOfAll = by
		m.noteMove(s, v.row)
		return m.putRemovedVersion(s, v, res)
	}
	for _, v := range s.named {
		set, err := dsv.ShareSetFromBytes(v.row.GetShareSet())
		if err != nil {
			return corrupt(v.key, err)
		}
		s.destroyedSets = append(s.destroyedSets, set)
		v.row.Destroyed, v.row.Destruction, v.row.Digests, v.row.Holders = true, by, nil, nil
		v.row.DueUs = 0
		if err := m.putRemovedVersion(s, v, res); err != nil {
			return err
		}
	}
	return nil
}

// markTrimmed marks the trimmed versions that a DESTROY names. Holders then remove the shards that they keep for
// backups, so a restore must know that the removal was intended.
func (m *machine) markTrimmed(s *opState) error {
	for _, v := range s.trimmed {
		v.row.Destroyed, v.row.Digests, v.row.Holders = true, nil, nil
		v.row.DueUs = 0
		if err := m.put(v.key, v.old, v.row); err != nil {
			return err
		}
	}
	return nil
}

// markCopies marks the versions that a DESTROY names, and that may have arrived destroyed in a move. If max_versions had
// destroyed one, holders and backups may still have its shards under the old name.
func (m *machine) markCopies(s *opState) error {
	for _, v := range s.copies {
		v.row.DestroyRequested = true
		if err := m.put(v.key, v.old, v.row); err != nil {
			return err
		}
	}
	return nil
}

// destroyThrough destroys all versions up to n, without writing their rows.
func (s *opState) destroyThrough(n uint64) {
	s.destroyedAfter, s.destroyedThrough = s.secret.row.GetDestroyedTo(), n
	s.secret.row.DestroyedTo = n
}
