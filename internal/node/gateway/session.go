package gateway

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/tracing"
)

// Session is an authenticated caller, for the time of one request.
type Session struct {
	Caller   *auth.Caller
	Signer   *auth.Signer    // proves the caller's identity to the holders
	Recorder *audit.Recorder // makes the gateway's audit records; it may be nil
	// EndToEnd is nil unless the caller is an end-to-end client.
	EndToEnd *EndToEndRequest
	// Span is the span of the request, or nil if it is not traced.
	Span *tracing.Span
	// Protected are the prefixes under which an ordinary caller has no verb but audit.
	Protected dsv.Protected

	// ChargeMemory charges bytes of memory to the caller before a large answer takes them, and may refuse.
	// It may be nil.
	ChargeMemory func(bytes int) error

	// These serve to look up which names of a search may go into the audit log; see knownPrefix.
	db         *replica.Database
	partitions *replica.Partitions
}

// Charge calls ChargeMemory, if it is set, for an answer that is about to take so many bytes of memory. It fails if the
// caller's quota has no room for them.
func (s *Session) Charge(bytes int) error {
	if s.ChargeMemory == nil {
		return nil
	}
	return s.ChargeMemory(bytes)
}

// proof returns what a holder needs to check the caller's right to verbs for itself.
func (s *Session) proof(verbs auth.Verb) peer.Proof {
	return peer.Proof{Signer: s.Signer, Verbs: verbs, Revision: s.Caller.Revision, Reader: audit.CallerOf(s.Caller), Span: s.Span}
}
