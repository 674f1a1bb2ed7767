package holder

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// AuthorizePrepare returns an error unless the proof identifies a caller who may make all operations of a PREPARE. It
// sets the request's Account to that of the caller.
func (h *Holder) AuthorizePrepare(ctx context.Context, q *replica.PrepareRequest, proof *wire.Proof) error {
	if !callerMatchesProof(q.Msg, proof) {
		return dsv.Invalid("caller", "is not who has signed")
	}
	unknown := func(o *metapb.Op) bool { return auth.VerbsOfOp(o) == 0 }
	if slices.ContainsFunc(q.Msg.GetOps(), unknown) {
		return dsv.Invalid("kind", "is not one this node knows")
	}
	caller, err := h.Authenticate(ctx, proof, q.NS)
	if err != nil {
		return err
	}
	q.Account = caller.Account
	return AllowPrepare(caller, q.Prepare)
}

// callerMatchesProof reports whether a PREPARE has the id and the name of the caller whom a proof claims to identify.
func callerMatchesProof(m *metapb.Prepare, proof *wire.Proof) bool {
	if len(proof.GetChain()) == 0 {
		return m.GetCaller() == "token:"+proof.GetToken() && m.GetCallerName() == ""
	}
	chain, err := auth.ParseChain(proof.GetChain())
	return err == nil && m.GetCaller() == chain.CallerID() && m.GetCallerName() == chain.LoginName()
}

// AllowPrepare returns an error unless a caller has the rights for all operations of a PREPARE. It does not check the
// protected prefixes, which [Holder.Prepare] enforces.
func AllowPrepare(caller *auth.Caller, q *meta.Prepare) error {
	for i, o := range q.Msg.GetOps() {
		err := caller.Allow(auth.VerbsOfOp(o), q.NS, q.Keys[i])
		if err == nil && slices.ContainsFunc(o.GetOptions().GetMetadata().GetLabels(), allowsLoader) {
			err = caller.Allow(auth.Destroy, q.NS, q.Keys[i])
		}
		if o.GetKind() == metapb.OpKind_SET_LIMITS { // The limits also apply to the namespaces below.
			err = caller.AllowTree(auth.VerbsOfOp(o), auth.PrefixOf(q.NS))
		}
		if o.GetKind() == metapb.OpKind_SET_MOUNT {
			err = caller.AllowTree(auth.VerbsOfOp(o), auth.PrefixOf(meta.MountPath(o)))
		}
		if err != nil {
			return err
		}
		// Otherwise a writer could have a job that reads both hand a layer's values to the environment's code.
		for _, layer := range meta.LayersOf(meta.InheritsOf(o)) {
			if err := caller.AllowNamespace(auth.Read, layer); err != nil {
				return caller.Denial(auth.Read, dsv.Path{NS: layer})
			}
		}
	}
	for _, key := range q.Checks {
		if err := caller.Allow(auth.Read, q.NS, key); err != nil {
			return err
		}
	}
	return nil
}

func allowsLoader(l *metapb.Label) bool {
	return l.GetName() == dotenv.AllowLoaderLabel && l.GetValue() != ""
}
