package e2e

import (
	"crypto/ed25519"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
)

func (s *session) As(token dsv.Secret) (client.Holders, error) {
	signer, err := auth.ParseSigner("", token.Reveal()) // Its key and its name are the same in every cluster.
	if err != nil {
		return nil, dsv.E(dsv.KindUnauthenticated, dsv.CodeUnauthenticated, "no usable identity: the token is missing, cut off or mistyped")
	}
	next := s.successor(signer.Key())
	next.setToken(token, signer)
	return next, nil
}

// successor returns a session that connects with another key. It keeps the addresses of the members and the confirmed
// CONFIG, and so the lowest epoch that the client accepts.
func (s *session) successor(key ed25519.PrivateKey) *session {
	next := s.transport.newSession(s.cfg)
	next.tls = e2e.ClientTLS(key)
	next.balancers = s.balancers
	next.avgLatency.Store(s.avgLatency.Load())
	if active := s.active.Load(); active != nil { // Once active is set, pinned no longer changes.
		next.pinned = next.clusterOf(s.pinned.Config)
		next.active.Store(next.clusterOf(active.Config))
	}
	s.mu.Lock()
	links := maps.Clone(s.links)
	s.mu.Unlock()
	for memberKey, old := range links {
		l := next.linkTo(memberKey)
		l.suspectedAt.Store(old.suspectedAt.Load())
		old.mu.Lock()
		l.addresses = slices.Clone(old.addresses)
		old.mu.Unlock()
	}
	return next
}

// setToken gives a successor the token that belongs to its key. Requests of the login may still be running, which is
// safe since they do not use the token.
func (s *session) setToken(token dsv.Secret, signer *auth.Signer) {
	s.cfg.Token = token
	s.name = signer.Name()
	s.author = request.Author{ID: "token:" + signer.ID, Chain: signer.Chain}
	if signer.Chain != nil {
		s.author.ID = signer.Chain.CallerID()
	}
}
