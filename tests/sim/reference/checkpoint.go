package reference

import (
	"bytes"
	"slices"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

func (m *Machine) mark(r *metapb.Mark) bool {
	c := m.checkpoint
	if c == nil {
		c = &metapb.CheckpointRow{Mark: -1, Complete: -1}
	}
	if r.After != c.Mark || !m.signed(keyOf(m.config, r.Node), r.Signature, proof.Mark, two(int(m.partition)), eight(r.After)) {
		return false
	}
	c.Mark, c.ProgressOffset, c.Confirmed, c.NextSum = m.head.Offset, m.head.Offset, nil, nil
	m.checkpoint = c
	return true
}

func (m *Machine) confirm(r *metapb.Confirm) bool {
	c := m.checkpoint
	if c == nil || r.MarkOffset != c.Mark || len(r.Sum) != 32 ||
		slices.ContainsFunc(c.Confirmed, func(o *metapb.Confirmation) bool { return o.Node == r.Node }) ||
		!m.signed(keyOf(m.config, r.Node), r.Signature, proof.Confirm, two(int(m.partition)), eight(r.MarkOffset), r.Sum) {
		return false
	}
	if c.NextSum != nil || c.CompleteEnd > c.Mark || !slices.Contains(table(m.config, m.config.Holders, int(m.partition)), r.Node) {
		return true // it is not counted
	}
	c.Confirmed, c.ProgressOffset = append(c.Confirmed, &metapb.Confirmation{Node: r.Node, Sum: r.Sum}), m.head.Offset
	agree := uint32(0)
	for _, o := range c.Confirmed {
		if bytes.Equal(o.Sum, r.Sum) {
			agree++
		}
	}
	if d := m.config; agree >= d.K && (agree >= d.N-d.K+1 || m.stopgap()) {
		c.Confirmed, c.NextSum = nil, r.Sum
	}
	return true
}

// stopgap reports whether the checkpoint is made because the members have changed.
func (m *Machine) stopgap() bool { return m.config.Level >= 2 && m.checkpoint.Due }

// chunk takes the next chunk of the snapshot that enough members have confirmed.
func (m *Machine) chunk(r *metapb.Chunk) {
	c := m.checkpoint
	if !bytes.Equal(c.GetNextSum(), chunkSum(r)) {
		return
	}
	if c.NextSum, c.ProgressOffset = r.NextSum, m.head.Offset; len(r.NextSum) == 0 {
		if m.stopgap() {
			c.ProgressOffset = 0
		} else {
			c.Complete = c.Mark
		}
		c.NextSum, c.CompleteEnd, c.Due = nil, m.head.Offset, false
	}
}

func chunkSum(r *metapb.Chunk) []byte {
	var rows []byte
	for _, row := range r.Rows {
		rows = slices.Concat(rows, sized(row.Key), sized(row.Value))
	}
	return sum(sum(rows), r.NextSum)
}
