package holder

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// Logins authenticates the tokens that have a chain: passes and child tokens. *login.Service implements it.
type Logins interface {
	// AuthenticateStatement is [auth.TokenSet.AuthenticateStatement] for such a token.
	AuthenticateStatement(p dsv.Partition, chain, statement []byte) (*auth.Caller, error)
}

// ErrOtherStore is a holder's answer to a proof that was not made for its store. The node that asks may lag behind
// the log. Test for it with errors.Is.
var ErrOtherStore = dsv.E(dsv.KindUnavailable, "other_store",
	"the caller's proof is not for this node's store: the node that asks may lag behind the log")

// Authenticate returns the caller whom a proof identifies, for a request about a namespace that another node has sent.
func (h *Holder) Authenticate(ctx context.Context, proof *wire.Proof, ns dsv.Namespace) (*auth.Caller, error) {
	// The holder decides by the settings with which the gateway has authorized the request, or by newer ones.
	if err := h.partitions.AwaitSettings(ctx, proof.GetRevision()); err != nil {
		return nil, err
	}
	caller, err := h.verifyProof(proof, h.partitions.PartitionOf(ns))
	if err == auth.ErrOtherStore { // errors.Is would match every error with the same code.
		return nil, ErrOtherStore
	}
	if err != nil {
		return nil, err
	}
	return caller, caller.AllowViaGateway()
}

// verifyProof returns the caller of a proof. The proof must be signed for this node's store in a partition, so that a
// holder cannot use it at another one.
func (h *Holder) verifyProof(proof *wire.Proof, in dsv.Partition) (*auth.Caller, error) {
	if len(proof.GetChain()) > 0 {
		return h.logins.AuthenticateStatement(in, proof.GetChain(), proof.GetStatement())
	}
	return h.partitions.Tokens().AuthenticateStatement(
		h.member.ClusterID, proof.GetToken(), proof.GetStatement(), time.Now().UnixMicro(), h.identity.OwnStores(in)...)
}
