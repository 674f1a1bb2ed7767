package reference

import (
	"bytes"
	"slices"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
)

func (m *Machine) mark(r *metapb.Mark) bool {
	c := m.checkpoint
	if c == nil {
		c = &metapb.CheckpointRow{Mark: -1, Whole: -1}
	}
	if r.After != c.Mark || !m.signed(keyOf(m.config, r.Node), r.Signature, proof.Mark, two(int(m.partition)), eight(r.After)) {
		return false
	}
	c.Mark, c.Moved, c.Confirmed, c.Want = m.head.Offset, m.head.Offset, nil, nil
	m.checkpoint = c
	return true
}

func (m *Machine) confirm(r *metapb.Confirm) bool {
	c := m.checkpoint
	if c == nil || r.Place != c.Mark || len(r.Sum) != 32 ||
		slices.ContainsFunc(c.Confirmed, func(o *metapb.Confirmation) bool { return o.Node == r.Node }) ||
		!m.signed(keyOf(m.config, r.Node), r.Signature, proof.Confirm, two(int(m.partition)), eight(r.Place), r.Sum) {
		return false
	}
	if c.Want != nil || c.WholeEnd > c.Mark || !slices.Contains(table(m.config, m.config.Owners, int(m.partition)), r.Node) {
		return true // it is not counted
	}
	c.Confirmed, c.Moved = append(c.Confirmed, &metapb.Confirmation{Node: r.Node, Sum: r.Sum}), m.head.Offset
	agree := uint32(0)
	for _, o := range c.Confirmed {
		if bytes.Equal(o.Sum, r.Sum) {
			agree++
		}
	}
	if d := m.config; agree >= d.K && (agree >= d.N-d.K+1 || m.stopgap()) {
		c.Confirmed, c.Want = nil, r.Sum
	}
	return true
}

// stopgap reports whether the checkpoint is made because the members have changed.
func (m *Machine) stopgap() bool { return m.config.Level >= 2 && m.checkpoint.Due }

// chunk takes the next chunk of the snapshot that enough members have confirmed.
func (m *Machine) piece(r *metapb.State) {
	c := m.checkpoint
	if !bytes.Equal(c.GetWant(), pieceSum(r)) {
		return
	}
	if c.Want, c.Moved = r.Rest, m.head.Offset; len(r.Rest) == 0 {
		if m.stopgap() {
			c.Moved = 0
		} else {
			c.Whole = c.Mark
		}
		c.Want, c.WholeEnd, c.Due = nil, m.head.Offset, false
	}
}

func pieceSum(r *metapb.State) []byte {
	var rows []byte
	for _, row := range r.Rows {
		rows = slices.Concat(rows, sized(row.Key), sized(row.Value))
	}
	return sum(sum(rows), r.Rest)
}
