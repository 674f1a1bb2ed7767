package holder

import (
	"cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/layers"
)

// checkProtection refuses an ordinary write under a protected prefix, and an end-to-end write of a value outside of
// one. conf is the CONFIG of the PREPARE's epoch. This cannot be checked together with the caller's rights, because the
// holder may reach that epoch only afterwards.
func (h *Holder) checkProtection(q replica.PrepareRequest, conf *meta.Config) error {
	check, protected := checkOrdinaryOp, h.partitions.Protected()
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
	for _, layer := range meta.LayersOf(meta.InheritsOf(o)) {
		if err := auth.CheckOrdinary(protected, layer); err != nil {
			return err
		}
	}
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
	return layers.CheckProtected(protected, ns, meta.LayersOf(meta.InheritsOf(o)))
}

// movedTo returns the namespace of the copy that the PURGE of a move names.
func movedTo(o *metapb.Op) dsv.Namespace {
	ns, _ := dsv.ParseNamespace(o.GetOptions().GetMovedTo().GetNamespace()) // DecodePrepare has checked it.
	return ns
}
