package reference

import (
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// newKey returns the public half.
func (a *author) newKey() []byte {
	key := ed25519.NewKeyFromSeed(a.random())
	a.keys[string(key[32:])] = key
	return key[32:]
}

// signer is the key of a member, now and then that of an outsider.
func (a *author) signer(node dsv.NodeID) ed25519.PrivateKey {
	if key := a.keys[string(a.config.KeyOf(node))]; key != nil && !a.odds(20) {
		return key
	}
	return a.keys[string(a.newKey())]
}

func (a *author) join(node dsv.NodeID) {
	s := proof.NewStore(a.random())
	p, number, before := a.m.partition, a.m.stores[string(node)].GetNumber()+1, a.stores[string(node)]
	a.sometimes(8, func() { number-- }, func() { number++ }, func() { p++ }, func() { node = "stranger" })
	j := meta.NewJoin(a.config.ClusterID, p, node, number, s, a.signer(node))
	if len(before) > 0 && a.odds(2) {
		meta.SignContinuation(a.config.ClusterID, p, j, pick(a, before[len(before)-1], before[len(before)-1], before[0]))
	}
	a.sometimes(15, func() { j.Signature = nil }, func() { j.MaskKey = j.MaskKey[1:] }, func() { j.StoreId = make([]byte, 32) })
	if a.add(&metapb.Record{Body: &metapb.Record_Join{Join: j}}) {
		a.stores[string(node)] = append(before, s)
	}
}

// reconfigure does what an operator does, and lets holders without a store join.
func (a *author) reconfigure() {
	c, node := a.config, pick(a, a.config.Members...)
	leaves := slices.IndexFunc(c.Members, func(m dsv.NodeID) bool {
		return c.NextHolders != nil && !slices.Contains(slices.Concat(c.NextHolders...), m)
	})
	switch n := a.IntN(10); {
	case n == 0 && len(a.log) > 400:
		c.Level = 3
	case n == 1:
		c.Operators = [][]byte{c.Operators[1], a.newKey()}
	case n == 2:
		c.MemberKeys = slices.Clone(c.MemberKeys)
		c.MemberKeys[a.IntN(len(c.Members))] = a.newKey()
	case leaves >= 0:
		c = pick(a, c.RemoveMember, c.RemoveCompromised)(c.Members[leaves])
	case len(c.Members) < c.Q.N+2:
		c = c.AddMember(dsv.NodeID(fmt.Sprint("m", len(a.log))), a.newKey())
	default:
		if next, _, err := c.AssignLearners(node, ""); err == nil {
			c = next
		}
	}
	a.propose(c, pick(a, a.config.Operators...))
	for _, holder := range a.config.Holders[a.m.partition] {
		if a.m.stores[string(holder)].GetStoreId() == nil || a.odds(30) {
			a.join(holder)
		}
	}
}

// propose appends a CONFIG.
func (a *author) propose(c meta.Config, operator []byte) {
	record, _ := c.Sign(a.keys[string(operator)], a.config)
	if d := new(metapb.ConfigDocument); a.m.config != nil && a.odds(3) && read(record.Document, d) {
		holders := pick(a, d.Holders...)
		pick(a,
			func() { operator = pick(a, a.newKey(), d.Operators[1], d.MemberKeys[0]) },
			func() { d.Epoch = pick(a, d.Epoch-1, d.Epoch+1) },
			func() { d.Cluster = pick(a, "", "other") },
			func() { *pick(a, &d.K, &d.N, &d.W, &d.Partitions, &d.Generation)++ },
			func() { d.Level-- },
			func() { d.Operators = nil },
			func() { d.MemberKeys[0] = d.MemberKeys[0][1:] },
			func() { d.Members[0], d.Members[1] = d.Members[1], d.Members[0] },
			func() { holders[0], holders[1] = holders[1], holders[0] },
			func() { holders[0] = byte(a.IntN(len(d.Members) + 1)) },
			func() { d.NextHolders = nil },
			func() { d.Removed = pick(a, nil, append(d.Removed, "z")) },
			func() { d.Compromised = pick(a, nil, d.Removed, d.Members[:1]) },
			func() { d.Addresses = []*metapb.Address{{Member: pick(a, "z", d.Members[0])}} },
			func() { d.ProtoReflect().SetUnknown(unknownField) })()
		record.Document = marshal(d)
		record.Signature = proof.Sign(a.keys[string(operator)], proof.Config, a.config.ClusterID, a.config.Sum[:], record.Document)
	}
	if a.add(&metapb.Record{Body: &metapb.Record_Config{Config: record}}) {
		a.config, _ = meta.Accept(a.config, record)
	}
}

// checkpoint takes a checkpoint some steps further. Every snapshot has the same two chunks.
func (a *author) checkpoint() {
	last := &metapb.Chunk{Rows: []*metapb.Row{{Key: []byte("b")}}}
	first := &metapb.Chunk{Rows: []*metapb.Row{{Key: []byte("a"), Value: []byte("1")}}, NextSum: meta.ChainSum(meta.RowsSum(last), nil)}
	for range 3 {
		c, node, id, p := a.m.checkpoint, pick(a, a.config.Members...), a.config.ClusterID, a.m.partition
		mark := int64(-1)
		if c != nil {
			mark = c.Mark
		}
		mark += pick[int64](a, 0, 0, 0, 0, 0, 0, 0, 0, 0, -1)
		switch over := c.GetProgressOffset() == 0 || c.GetCompleteEnd() > c.GetMark(); {
		case over && !a.odds(4) || a.odds(30):
			a.add(&metapb.Record{Body: &metapb.Record_Mark{Mark: meta.NewMark(id, p, node, mark, a.signer(node))}})
		case (c.GetNextSum() != nil) != a.odds(10):
			a.add(&metapb.Record{Body: &metapb.Record_Chunk{Chunk: pick(a, first, last)}})
		default:
			state := meta.ChainSum(meta.RowsSum(first), first.NextSum)
			a.sometimes(10, func() { state = a.random() }, func() { state = state[1:] })
			a.add(&metapb.Record{Body: &metapb.Record_Confirm{Confirm: meta.NewConfirm(id, p, node, mark, state, a.signer(node))}})
		}
	}
}
