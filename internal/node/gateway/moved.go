package gateway

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// findCopy looks up the secret that the moved_to of a purge names, and returns it in the form that the log stores. The
// result has an offset that backups must reach in order to count, so it is never taken from the caller.
func (sec *Secrets) findCopy(ctx context.Context, s *Session, from dsv.Path, o *metapb.OpOptions) (*metapb.Copy, error) {
	to, err := dsv.ParsePath(o.GetMovedTo().GetNamespace(), o.GetMovedTo().GetKey())
	switch {
	case err != nil, to == from:
		return nil, dsv.Invalid("moved_to", "must be NAMESPACE:KEY of another secret")
	case o.IfUnchangedSince == nil:
		return nil, dsv.Invalid("moved_to", "needs if_unchanged_since")
	}
	if err := s.Authorize(OnSecret(auth.History, to)); err != nil {
		return nil, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	var read dsv.ReadOptions
	if s.EndToEnd != nil { // This node need not hold the copy, and asks no other.
		read.Consistency = dsv.Index
	}
	fresh, err := sec.waitFresh(ctx, sec.partitions.PartitionOf(to.NS), read.Consistency, read.MinPosition)
	if err != nil {
		return nil, err
	}
	versions, _, err := sec.readVersions(ctx, s, to, fresh)
	if err != nil && dsv.KindOf(err) != dsv.KindNotFound {
		return nil, err
	}
	complete := len(versions) > 0 && versions[len(versions)-1].Last
	for _, v := range slices.Backward(versions) {
		if complete && v.Imported != nil {
			return v.AsCopy(), nil
		}
	}
	return nil, dsv.Invalid("moved_to", "names "+to.String()+", which has no complete import")
}
