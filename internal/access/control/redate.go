package control

import (
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// DateInRow returns the append time that a row of a snapshot contains. It is 0 if the row has none, or is damaged.
func DateInRow(row *metapb.Row) int64 {
	k, _ := kindOf(row.GetKey())
	if k == nil {
		return 0
	}
	return k.dateInRow(row.GetValue())
}

// Redate sets the date of a row to now. The row belongs to a copy of a snapshot, and its DateInRow is later than now.
// Redate returns the row's new content. The life of a token then counts from now, so it expires earlier than it would
// have. No record describes this change, so the result can only serve as the snapshot with which a rebuilt log begins.
//
// The change advances the offset as a record would. Otherwise nodes that still have the old settings at the same offset
// would outvote the new ones.
func Redate(tx store.Txn, row *metapb.Row, now int64) (proto.Message, error) {
	k, id := kindOf(row.GetKey())
	if k == nil {
		return nil, errRow
	}
	s := &step{tx: tx}
	m, err := k.redate(s, id, now)
	if err != nil {
		return nil, err
	}
	offset, revision, err := ReadOffset(tx)
	if err != nil {
		return nil, err
	}
	if err := putOffset(tx, offset+1, revision); err != nil {
		return nil, err
	}
	return m, s.delta.addToStored(tx)
}

func (k *kind[M]) dateInRow(row []byte) int64 {
	m, err := k.Decode(row)
	if err != nil {
		return 0
	}
	return *dateIn(m)
}

func (k *kind[M]) redate(s *step, id string, now int64) (proto.Message, error) {
	m, found, err := k.Lookup(s.tx, id)
	if err != nil {
		return nil, err
	}
	if !found || k.ID(m) != id {
		return nil, errRow
	}
	*dateIn(m) = now
	if t, isToken := any(m).(*metapb.Token); isToken && t.GetExpiresUs() != 0 {
		t.ExpiresUs = min(t.GetExpiresUs(), now+t.GetLifeUs())
	}
	return m, k.put(s, m)
}

// dateIn returns the field of a row that has the append time of its setting.
func dateIn(m proto.Message) *int64 {
	switch m := m.(type) {
	case *metapb.Token:
		return &m.CreatedUs
	case *metapb.PolicyItem:
		return &m.UpdatedUs
	case *metapb.Logout:
		return &m.UpdatedUs
	case *metapb.AccessChange:
		return &m.AtUs
	}
	return new(int64)
}
