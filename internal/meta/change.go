package meta

import (
	"encoding/binary"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// change writes what a committed transaction changes. It adds one result for each
// operation to out.
func (m *machine) change(t *transaction, states []*opState, out *metapb.TxRow) error {
	out.State = metapb.TxState_COMMITTED
	for i, s := range states {
		res := &metapb.OpResult{Key: s.op.GetKey(), Kind: s.op.GetKind()}
		out.Results = append(out.Results, res)
		if t.config.Level >= 2 && len(t.Msg.GetCaller()) <= maxAuthor {
			s.author = t.Msg.GetCaller()
		}
		var err error
		switch s.op.GetKind() {
		case metapb.OpKind_CREATE, metapb.OpKind_UPDATE, metapb.OpKind_PUT:
			err = m.addVersion(t, s, i, res)
		case metapb.OpKind_DELETE:
			err = m.closeLive(s, nil, res)
		case metapb.OpKind_UNDELETE:
			err = m.reopen(s, res)
		case metapb.OpKind_DESTROY:
			err = m.destroy(s, res)
		case metapb.OpKind_KEEP:
			res.Kind, res.Version, res.Unchanged = s.op.GetAsked(), s.op.GetKeptVersion(), true
			continue
		default:
			err = fmt.Errorf("%w: operation kind %d", ErrBroken, s.op.GetKind())
		}
		if err != nil {
			return err
		}
		s.secret.row.ChangedOffset = m.in.Offset
		if err := m.put(s.secret.key, s.secret.old, s.secret.row); err != nil {
			return err
		}
	}
	return nil
}

// boundary returns the time at which an interval of the secret begins or ends now.
func (m *machine) boundary(s *opState) int64 {
	return max(s.secret.row.GetBoundaryUs()+1, m.head.GetTUs())
}

// addVersion adds the next version. The interval of the one before ends where the new
// one begins.
func (m *machine) addVersion(t *transaction, s *opState, i int, res *metapb.OpResult) error {
	from, p, row := m.boundary(s), t.Msg, s.secret.row
	if row.GetLive() {
		if err := m.closeAt(s, nil, from, ""); err != nil {
			return err
		}
	}
	row.LastVersion++
	row.Live, row.BoundaryUs = true, from
	res.Version, res.ValidFromUs = row.GetLastVersion(), from
	return m.put(versionKey(m.p, s.path, row.GetLastVersion()), nil, &metapb.VersionRow{
		ShareSet:        dsv.ShareSet{Tx: t.Tx, Op: uint16(i)}.Bytes(),
		Interval:        &metapb.Interval{FromUs: from},
		RequestedAtUs:   p.GetRequestedAtUs(),
		Author:          p.GetCaller(),
		PaddedSize:      s.op.GetPaddedSize(),
		Digests:         s.op.GetDigests(),
		CommittedOffset: m.in.Offset,
		ShareSetEUs:     m.head.GetEUs(),
		Holders:         t.acked,
	})
}

// closeLive ends the open interval, for DELETE and for DESTROY of the live version. v
// is that version, or nil if it is not read yet.
func (m *machine) closeLive(s *opState, v *versionState, res *metapb.OpResult) error {
	row := s.secret.row
	to := m.boundary(s)
	if err := m.closeAt(s, v, to, s.author); err != nil {
		return err
	}
	row.Live, row.BoundaryUs = false, to
	res.Version, res.ValidToUs = row.GetLastVersion(), to
	return nil
}

// closeAt ends the open interval of the live version at a given time.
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
	v.row.Interval.ToUs, v.row.Interval.DeletedBy = to, deletedBy
	return m.put(v.key, v.old, v.row)
}

// reopen gives the last version another interval, and moves the one before to a row
// of its own.
func (m *machine) reopen(s *opState, res *metapb.OpResult) error {
	from, v := m.boundary(s), s.target
	if err := m.put(binary.BigEndian.AppendUint32(intervalPrefix(m.p, s.path, v.n), v.row.GetEarlier()), nil, v.row.GetInterval()); err != nil {
		return err
	}
	v.row.Earlier++
	v.row.Interval = &metapb.Interval{FromUs: from, UndeletedBy: s.author}
	s.secret.row.Live, s.secret.row.BoundaryUs = true, from
	res.Version, res.ValidFromUs = v.n, from
	return m.put(v.key, v.old, v.row)
}

// destroy marks versions as destroyed: one number in the secret's row for all of them, or a mark
// in the row of each that is named. These lose their digests and acknowledgements. If the live
// version is one of them, its interval ends.
func (m *machine) destroy(s *opState, res *metapb.OpResult) error {
	row := s.secret.row
	var by *metapb.Destruction
	if s.author != "" {
		by = &metapb.Destruction{By: s.author, AtUs: m.boundary(s), After: row.GetDestroyedTo()}
	}
	store := func(v *versionState) error {
		if v.n == row.GetLastVersion() && row.GetLive() {
			return m.closeLive(s, v, res)
		}
		return m.put(v.key, v.old, v.row)
	}
	if s.op.GetAll() {
		res.Version = row.GetLastVersion()
		s.goneAfter, row.DestroyedTo = row.GetDestroyedTo(), row.GetLastVersion()
		v, err := m.version(s.path, row.GetLastVersion())
		if err != nil || s.goneAfter == v.n {
			return err
		}
		v.row.DestructionOfAll = by
		return store(v)
	}
	res.Version = s.op.GetVersions()[len(s.op.GetVersions())-1]
	for _, v := range s.toDestroy {
		set, err := dsv.ShareSetFromBytes(v.row.GetShareSet())
		if err != nil {
			return corrupt(v.key, err)
		}
		s.gone = append(s.gone, set)
		v.row.Destroyed, v.row.Destruction, v.row.Digests, v.row.Holders = true, by, nil, nil
		if err := store(v); err != nil {
			return err
		}
	}
	return nil
}
