package replica

import (
	"cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Protected returns the protected prefixes by the newest CONFIG of any partition, so a control topic that lags hides
// none. The caller must not change them.
func (ps *Partitions) Protected() dsv.Protected {
	newest := ps.newestConfig()
	if newest.Generation < ps.env.log.Generation() { // The snapshots of a rebuilt log may be older than this node's shards.
		return newest.Protected.With(ps.protectedBefore...)
	}
	return newest.Protected
}

// checkProtection refuses an ordinary write under a protected prefix, and an end-to-end write of a value outside of
// one. conf is the CONFIG of the PREPARE's epoch. This cannot be checked together with the caller's rights, because the
// holder may reach that epoch only afterwards.
func (s *Shards) checkProtection(q PrepareRequest, conf *meta.Config) error {
	check, protected := checkOrdinaryOp, s.partitions.Protected()
	if q.EndToEnd {
		check, protected = checkEndToEndOp, conf.Protected
	}
	for _, o := range q.Msg.GetOps() {
		if err := check(protected, q.NS, o); err != nil {
			return err
		}
	}
	return nil
}

func checkOrdinaryOp(protected dsv.Protected, ns dsv.Namespace, o *metapb.Op) error {
	switch {
	case o.GetKind() == metapb.OpKind_SET_LIMITS:
		return auth.CheckOrdinaryTree(protected, auth.PrefixOf(ns))
	case o.GetKind() == metapb.OpKind_SET_MOUNT:
		return auth.CheckOrdinary(protected, meta.MountPath(o))
	case o.GetOptions().GetMovedTo() != nil:
		return cmp.Or(auth.CheckOrdinary(protected, ns), auth.CheckOrdinary(protected, movedTo(o)))
	}
	return auth.CheckOrdinary(protected, ns)
}

func checkEndToEndOp(protected dsv.Protected, ns dsv.Namespace, o *metapb.Op) error {
	switch {
	case meta.HasShards(o.GetKind()):
		return auth.CheckEndToEndValue(protected, ns)
	case o.GetOptions().GetMovedTo() != nil:
		return auth.CheckEndToEndValue(protected, movedTo(o))
	}
	return nil
}

// movedTo returns the namespace of the copy that the PURGE of a move names.
func movedTo(o *metapb.Op) dsv.Namespace {
	ns, _ := dsv.ParseNamespace(o.GetOptions().GetMovedTo().GetNamespace()) // DecodePrepare has checked it.
	return ns
}

// checkFetcher refuses an ordinary caller under a protected prefix. Call it after the snapshot is taken: a shard that
// was staged under the protection is then never checked against an older list of prefixes.
func (s *Shards) checkFetcher(q FetchRequest) error {
	aboutMounts := q.Mounts && q.Path.Key.IsZero()
	if q.EndToEnd || aboutMounts {
		return nil
	}
	return auth.CheckOrdinary(s.partitions.Protected(), q.Path.NS)
}
