package reference

import (
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

func TestRandomGroups(t *testing.T) {
	seen := map[string]int{}
	for seed := range *seeds {
		a := newAuthorAt(seed, []format.Level{format.Group.Since(), format.GroupedCheck.Since() - 1, format.GroupedCheck.Since()}[seed%3])
		a.options = seed%2 == 1
		for range 150 {
			a.group()
			a.sometimes(3, func() { a.write(1) })
		}
		for what, n := range agree(t, a.log).Seen {
			seen[what] += n
		}
	}
	mustHaveSeen(t, seen, "GROUP", "void in a GROUP", create, update, put, remove, keep, dsv.CodeExists, meta.VoidMalformed)
}

func TestGroupIsVoidBelowItsLevel(t *testing.T) {
	a := newAuthorAt(1, format.Group.Since()-1)
	for range 60 {
		a.group()
	}
	agree(t, a.log)
	if len(a.m.outcomes) > 0 {
		t.Errorf("%d transactions were decided", len(a.m.outcomes))
	}
}

// groupablePrepare returns a request that a GROUP may have, as a rule.
func (a *author) groupablePrepare() *metapb.Prepare {
	unfit := func(op *metapb.Op) bool {
		return !is(op, create, update, put, remove, keep) || options(op).Metadata != nil
	}
	for {
		p := a.prepare()
		fewChecks := len(p.Checks) == 0 || a.level().Has(format.GroupedCheck) || a.odds(4)
		if fewChecks && !slices.ContainsFunc(p.Ops, unfit) || a.odds(40) {
			return p
		}
	}
}

// group appends a GROUP. Its tree has one leaf more, as if that write were of another partition.
func (a *author) group() {
	g := new(metapb.Group)
	leaves := [][32]byte{{}}
	for range 1 + a.IntN(4) {
		c := a.unacknowledged(a.groupablePrepare())
		g.Commits = append(g.Commits, &metapb.GroupCommit{Prepare: c.Prepare, Preimage: c.Preimage, Index: uint32(len(leaves))})
		leaves = append(leaves, [32]byte(sum(c.Prepare)))
	}
	last := g.Commits[len(g.Commits)-1]
	a.sometimes(15, func() { leaves[last.Index][0]++ }) // The holders have not signed this one.
	g.Size = uint32(len(leaves))
	_, paths := proof.Tree(leaves)
	for _, c := range g.Commits {
		c.Path = paths[c.Index]
	}
	for rank, node := range a.config.Holders[a.m.partition] {
		if stores := a.stores[string(node)]; len(stores) > 0 && !a.odds(12) {
			ack := meta.Acknowledge(a.config.ClusterID, stores[len(stores)-1], leaves...)[0]
			g.Acks = append(g.Acks, &metapb.GroupAck{Holder: uint32(rank), StoreId: ack.StoreId, Signature: ack.Signature})
		}
	}
	record := &metapb.Record{Version: uint32(format.Group.Since()), Body: &metapb.Record_Group{Group: g}}
	a.sometimes(4,
		func() { record.Version-- },
		func() { g.Commits = append(g.Commits, last) },
		func() { g.Commits = slices.Repeat(g.Commits[:1], pick(a, 0, 64, 65)) },
		func() { g.Acks = append(g.Acks, &metapb.GroupAck{Holder: pick[uint32](a, 0, 254, 255)}) },
		func() { g.Size++ },
		func() { last.Preimage[0]++ },
		func() { last.Index-- })
	a.addBytes(marshal(record))
}
