package reference

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// moveFits reports whether an operation has no moved_to, or is a lone conditional purge that names a secret with it.
func moveFits(p *metapb.Prepare, op *metapb.Op) bool {
	o := options(op)
	_, badName := dsv.ParsePath(o.MovedTo.GetNamespace(), o.MovedTo.GetKey())
	return o.MovedTo == nil || badName == nil && is(op, purge) && o.IfUnchangedSince != nil && len(p.Ops) == 1
}

// noteMove comes just before a purge at an offset destroys the versions.
func (s *secret) noteMove(to *metapb.Copy, offset int64) {
	if to != nil {
		s.moved = offset
		s.newest().Moved = &metapb.Moved{To: to, Offset: offset, PurgedTo: s.purgedTo, DestroyedTo: s.destroyedTo}
	}
}
