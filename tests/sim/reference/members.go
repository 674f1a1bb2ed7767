package reference

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

func (m *Machine) configure(c *metapb.Config) bool {
	d, control := new(metapb.ConfigDocument), m.partition == commitlog.Control
	if !read(c.Document, d) || !sound(d) || int(m.partition) >= len(d.Holders) && !control || d.Epoch != m.config.GetEpoch()+1 || !m.namesLog(d) {
		return false
	}
	if !protectsSoundly(m.config, d) || !keepsAudience(m.config, d) {
		return false
	}
	old, operators, before := m.config, d.Operators, []byte(nil)
	row := &metapb.ConfigRow{ClusterId: hex.EncodeToString(sum(c.Document)), Document: c.Document}
	if old != nil {
		operators, before = old.Operators, sum(m.configRow.Document)
		row.ClusterId, row.CompromisedBefore = m.configRow.ClusterId, m.configRow.CompromisedBefore
		row.ExposedImport = m.configRow.ExposedImport
	}
	if old != nil && !follows(old, d) || !slices.ContainsFunc(operators, func(key []byte) bool {
		return proof.Verify(key, c.Signature, proof.Config, row.ClusterId, before, c.Document)
	}) {
		return false
	}
	m.config, m.configRow, m.head.Configured = d, row, true
	if old == nil || control {
		return true
	}
	m.head.HoldersOffset = m.head.Offset
	for _, node := range old.Members {
		if s := m.stores[node]; s != nil && !bytes.Equal(keyOf(old, node), keyOf(d, node)) {
			m.stores[node] = &metapb.StoreEntry{Node: node, Number: s.Number, Since: m.head.Offset}
		}
		if keyOf(d, node) == nil && !slices.Contains(table(old, old.Holders, int(m.partition)), node) {
			delete(m.stores, node) // no reader asks it
		}
		if r := rank(old, int(m.partition), node); r >= 0 && slices.Contains(d.Compromised, node) {
			row.CompromisedBefore = append(row.CompromisedBefore, make([]int64, int(d.N)-len(row.CompromisedBefore))...)
			row.CompromisedBefore[r] = m.head.Offset
		}
	}
	if len(d.Starts) > 0 {
		m.beginLog(old, d)
	}
	if c := m.checkpoint; c != nil && !(slices.Equal(old.Members, d.Members) && slices.EqualFunc(old.MemberKeys, d.MemberKeys, bytes.Equal)) {
		c.Due, c.Confirmed, c.NextSum, c.ProgressOffset = true, nil, nil, 0
	}
	return true
}

// namesLog reports whether a CONFIG goes on in a log that is open, or makes the new log that it stands in.
func (m *Machine) namesLog(d *metapb.ConfigDocument) bool {
	if len(d.Starts) == 0 {
		return d.Generation == m.config.GetGeneration() && !m.config.GetClosed()
	}
	return m.early() && int64(d.Generation) == m.head.Offset/dsv.LogPlaces && !d.Closed && len(d.Starts) == len(d.Holders)+1 &&
		!slices.ContainsFunc(d.Starts, func(p *metapb.LogStart) bool { return p.Offset < 1 || len(p.Sum) != 32 })
}

// beginLog ends the stores that no member's key of a new log has signed. A restore, which gives members new keys, forgets them.
func (m *Machine) beginLog(old, d *metapb.ConfigDocument) {
	renewed := func(node string) bool {
		return keyOf(old, node) != nil && !bytes.Equal(keyOf(old, node), keyOf(d, node))
	}
	for node, s := range m.stores {
		if len(s.StoreId) > 0 && !m.signed(keyOf(d, node), s.MemberSignature, proof.Join, two(int(m.partition)), []byte(node), eight(int64(s.Number)), s.StoreId, s.MaskKey) {
			m.stores[node] = &metapb.StoreEntry{Node: node, Number: s.Number, Since: m.head.Offset}
		}
		if slices.ContainsFunc(d.Members, renewed) && (m.stores[node].Since == m.head.Offset || keyOf(d, node) == nil) {
			delete(m.stores, node)
		}
	}
}

// sound reports whether a CONFIG makes sense by itself.
func sound(d *metapb.ConfigDocument) bool {
	ok := d.Cluster != "" && len(d.Cluster) <= 128 && d.Level >= 1 &&
		len(d.Members) <= 255 && len(d.Removed) <= 1000 && len(d.Operators) <= 8 &&
		dsv.Quorum{K: int(d.K), N: int(d.N), W: int(d.W)}.Validate() == nil &&
		rises(d.Members) && rises(d.Removed) && rises(d.Compromised) && len(d.MemberKeys) == len(d.Members) && allOf32(d.MemberKeys) &&
		len(d.Operators) > 0 && allOf32(d.Operators) && within(d.Compromised, d.Removed) &&
		d.Partitions > 0 && len(d.Holders) == int(d.Partitions) && (len(d.NextHolders) == 0 || len(d.NextHolders) == len(d.Holders))
	everybody := slices.Concat(d.Members, d.Removed)
	for _, node := range everybody {
		_, err := dsv.ParseNodeID(node)
		ok = ok && err == nil
	}
	var addressed []string
	for _, a := range d.Addresses {
		addressed = append(addressed, a.Member)
	}
	ok = ok && rises(slices.Sorted(slices.Values(everybody))) && rises(addressed) && within(addressed, d.Members)
	for _, holders := range slices.Concat(d.Holders, d.NextHolders) {
		ok = ok && len(holders) == int(d.N) && rises(slices.Sorted(slices.Values(holders))) && int(slices.Max(holders)) < len(d.Members)
	}
	for p := 0; ok && p < len(d.NextHolders); p++ {
		for r, learner := range table(d, d.NextHolders, p) {
			ok = ok && rank(d, p, learner) == r
		}
	}
	return ok
}

// follows reports whether d keeps what must stay.
func follows(old, d *metapb.ConfigDocument) bool {
	ok := d.Cluster == old.Cluster && d.K == old.K && d.N == old.N && d.W == old.W && d.Partitions == old.Partitions &&
		d.Level >= old.Level && within(old.Removed, d.Removed) && within(old.Compromised, d.Compromised) &&
		within(old.Members, slices.Concat(d.Members, d.Removed)) && within(d.Removed, slices.Concat(old.Members, old.Removed)) &&
		within(d.Compromised, slices.Concat(old.Members, old.Compromised))
	for p := 0; ok && p < len(d.Holders); p++ {
		for _, node := range d.Members {
			had := rank(old, p, node)
			ok = ok && (had < 0 || rank(d, p, node) == had)
		}
	}
	return ok
}

// table returns who has each rank of a partition, by one of the two tables of d.
func table(d *metapb.ConfigDocument, of [][]byte, p int) (nodes []string) {
	if len(of) > 0 {
		for _, i := range of[p] {
			nodes = append(nodes, d.Members[i])
		}
	}
	return nodes
}

// rank is that of a holder or a learner, -1 for anybody else.
func rank(d *metapb.ConfigDocument, p int, node string) int {
	if r := slices.Index(table(d, d.Holders, p), node); r >= 0 {
		return r
	}
	return slices.Index(table(d, d.NextHolders, p), node)
}

func keyOf(d *metapb.ConfigDocument, node string) []byte {
	if i := slices.Index(d.Members, node); i >= 0 {
		return d.MemberKeys[i]
	}
	return nil
}

func (m *Machine) signed(key, signature []byte, l proof.Label, fields ...[]byte) bool {
	return proof.Verify(key, signature, l, m.configRow.ClusterId, fields...)
}

func (m *Machine) join(j *metapb.Join) bool {
	by := func(key, signature []byte) bool {
		return m.signed(key, signature, proof.Join, two(int(m.partition)), []byte(j.Node), eight(int64(j.Number)), j.StoreId, j.MaskKey)
	}
	old := m.stores[j.Node]
	if j.Number != old.GetNumber()+1 || len(j.MaskKey) != 32 || m.config.Level >= 2 && bytes.Equal(j.StoreId, make([]byte, 32)) ||
		!by(j.StoreId, j.Signature) || !by(keyOf(m.config, j.Node), j.MemberSignature) {
		return false
	}
	goesOn, since := len(j.FormerSignature) > 0, old.GetSince()
	if goesOn && !by(old.GetStoreId(), j.FormerSignature) {
		return false
	}
	if old != nil && !goesOn {
		since, m.head.HoldersOffset = m.head.Offset, m.head.Offset
	}
	m.joined = true
	m.stores[j.Node] = &metapb.StoreEntry{Node: j.Node, Number: j.Number, StoreId: j.StoreId, MaskKey: j.MaskKey, Since: since, MemberSignature: j.MemberSignature}
	return true
}

// rises reports whether a list is sorted and has nothing twice.
func rises[T cmp.Ordered](list []T) bool {
	return slices.IsSorted(list) && len(slices.Compact(slices.Clone(list))) == len(list)
}

func within(some, all []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}

func allOf32(list [][]byte) bool {
	return !slices.ContainsFunc(list, func(b []byte) bool { return len(b) != 32 })
}
