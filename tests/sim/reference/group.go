package reference

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// group decides each COMMIT of a GROUP as if it stood alone, and returns the outcomes of those that are not void.
func (m *Machine) group(g *metapb.Group) (outcomes []*metapb.TxRow) {
	if !m.wellFormedGroup(g) {
		return nil
	}
	for _, c := range g.Commits {
		alone := &metapb.Commit{Prepare: c.Prepare, Preimage: c.Preimage}
		for _, a := range g.Acks {
			alone.Acks = append(alone.Acks,
				&metapb.Ack{Holder: a.Holder, StoreId: a.StoreId, Signature: a.Signature, Size: g.Size, Index: c.Index, Path: c.Path})
		}
		if outcome := m.commit(alone); outcome != nil {
			outcomes = append(outcomes, outcome)
		}
	}
	return outcomes
}

func (m *Machine) wellFormedGroup(g *metapb.Group) bool {
	maxChecks := func(p *metapb.Prepare) int {
		switch {
		case m.config.Level >= 9:
			return len(p.Ops)
		case m.config.Level >= 8:
			return 1
		}
		return 0
	}
	ops, roots := 0, map[[32]byte]bool{}
	for _, c := range g.Commits {
		p := new(metapb.Prepare)
		if len(c.Prepare) > 8192 || !read(c.Prepare, p) || len(p.Checks) > maxChecks(p) || !m.wellFormed(p) {
			return false
		}
		id, err := dsv.TxIDFromBytes(p.Txid)
		root, ok := proof.RootOf([32]byte(sum(c.Prepare)), c.Index, g.Size, c.Path)
		if !ok || err != nil || id.Partition != m.partition {
			return false
		}
		for _, op := range p.Ops {
			if !is(op, create, update, put, remove, keep, renew) || options(op).Metadata != nil {
				return false
			}
		}
		ops += len(p.Ops)
		roots[root] = true
	}
	n := int(m.config.N)
	return len(roots) == 1 && len(g.Acks) <= n && ops <= 64 && ops*n <= 4096
}
