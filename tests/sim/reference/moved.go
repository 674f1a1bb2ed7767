package reference

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// moveFits reports whether an operation has no moved_to, or is a conditional purge that names a secret with it. It stands
// alone, or from level 9 on is one of up to 64 moves to one other namespace.
func (m *Machine) moveFits(p *metapb.Prepare, op *metapb.Op) bool {
	o := options(op)
	if o.MovedTo == nil {
		return true
	}
	shares := m.config.Level >= 9 && len(p.Ops) <= 64 && o.MovedTo.Namespace != p.Namespace
	for _, other := range p.Ops {
		shares = shares && options(other).MovedTo.GetNamespace() == o.MovedTo.Namespace
	}
	_, badName := dsv.ParsePath(o.MovedTo.GetNamespace(), o.MovedTo.GetKey())
	return badName == nil && is(op, purge) && o.IfUnchangedSince != nil && (len(p.Ops) == 1 || shares)
}

// noteMove comes just before a purge at an offset destroys the versions.
func (s *secret) noteMove(to *metapb.Copy, offset int64) {
	if to != nil {
		s.moved = offset
		s.newest().Moved = &metapb.Moved{To: to, Offset: offset, PurgedTo: s.purgedTo, DestroyedTo: s.destroyedTo}
	}
}
