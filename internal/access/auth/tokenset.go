package auth

import (
	"crypto/subtle"
	"hash/fnv"
	"slices"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// TokenSet is an immutable snapshot of all grants and other settings at one revision. It is safe for concurrent
// use. The zero TokenSet authenticates nobody. Each of its temporary bindings counts, so decide by [Ends.InForce].
type TokenSet struct {
	revision uint64
	grants   [256]map[string]*grantEntry // by bucketOf, so that a change copies only one bucket
	others   map[string]map[string]any   // the other settings, by type and id
	groups   roleGroups
	recent   [256]atomic.Pointer[recentCaller] // by bucketOf

	temporary temporaryIndex
}

func bucketOf(id string) byte {
	h := fnv.New32a() // Unlike a CRC, it needs no copy of id on the heap.
	_, _ = h.Write([]byte(id))
	return byte(h.Sum32())
}

// recentCaller is the last caller of a bucket that was authenticated.
type recentCaller struct {
	grant  *grantEntry
	caller Caller
}

// grantEntry is a grant, with the last statement of its token that was verified. A token has only one statement for
// each store, because Ed25519 signatures are deterministic.
type grantEntry struct {
	Grant
	verified atomic.Pointer[verifiedStatement]
}

type verifiedStatement struct {
	statement string
	store     dsv.StoreID
}

// ErrOtherStore is the error of [TokenSet.AuthenticateStatement] for a statement that was not signed for any of the stores.
var ErrOtherStore = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady,
	"the caller's proof is not for this node's store: the node that asks may lag behind the log")

var (
	errAdminInactive = dsv.E(dsv.KindDenied, dsv.CodeAdministration,
		"the admin token that signed this is not active, as far as this node has read the log")
	errNotAdmin = dsv.E(dsv.KindDenied, dsv.CodeAdministration, "the token that signed this lacks the right admin")
)

// errAdminSent refuses an admin token that was sent as a bearer token.
func errAdminSent(id string) error {
	return dsv.E(dsv.KindDenied, dsv.CodeAdministration,
		"this is an admin token: it signs changes and is never sent. "+
			"Others may have seen it now: make a new one with an operator key, then dsvctl token revoke "+id)
}

// NewTokenSet takes a snapshot of grants. If two have the same id, the later one wins. A grant that [Grant.Validate]
// refuses is left out.
func NewTokenSet(revision uint64, grants []Grant) *TokenSet {
	changes := make([]Change, len(grants))
	for i, g := range grants {
		changes[i] = Change{Type: TokenType, ID: g.ID, Value: g}
	}
	return new(TokenSet).With(revision, changes)
}

// Revision returns the revision of the settings that the set was made from.
func (s *TokenSet) Revision() uint64 { return s.revision }

// Has reports whether there is a grant for a token id, expired or not.
func (s *TokenSet) Has(id string) bool { return s.grants[bucketOf(id)][id] != nil }

// Authenticate returns the caller whose token the signer was made from, at nowMicros (microseconds of Unix time). An
// unknown id, a wrong secret and an expired token get the same KindUnauthenticated error. An admin token gets
// KindDenied, because it must not be sent.
func (s *TokenSet) Authenticate(signer *Signer, nowMicros int64) (*Caller, error) {
	g, err := s.active(signer.ID, nowMicros)
	if err != nil || subtle.ConstantTimeCompare(signer.public[:], g.Key[:]) != 1 {
		return nil, errInvalidToken
	}
	if g.Verbs == Admin || g.Verbs == Manage {
		return nil, errAdminSent(g.ID)
	}
	if g.Verbs == Backup {
		return nil, dsv.E(dsv.KindDenied, dsv.CodeAdministration,
			"the token "+g.ID+" is only for dsvctl backup, and must never be sent: revoke it, and make a new one")
	}
	return s.authenticated(g), nil
}

// AuthenticateStatement is Authenticate for a holder, which never sees the token. It verifies that statement comes from
// the token's [Signer] and is meant for one of the stores. A token that is not active gets KindUnauthenticated, and a
// wrong statement gets [ErrOtherStore].
func (s *TokenSet) AuthenticateStatement(cluster, id string, statement []byte, nowMicros int64, stores ...dsv.StoreID) (*Caller, error) {
	g, err := s.active(id, nowMicros)
	if err != nil {
		return nil, err
	}
	last := g.verified.Load()
	if last != nil && last.statement == string(statement) && slices.Contains(stores, last.store) {
		return s.authenticated(g), nil
	}
	i := slices.IndexFunc(stores, func(store dsv.StoreID) bool {
		return proof.Verify(g.Key[:], statement, proof.Caller, cluster, []byte(id), store[:])
	})
	if i < 0 {
		return nil, ErrOtherStore
	}
	g.verified.Store(&verifiedStatement{string(statement), stores[i]})
	return s.authenticated(g), nil
}

// VerifyAdmin returns nil if id names an active admin token, and signed accepts its public key.
func (s *TokenSet) VerifyAdmin(id string, nowMicros int64, signed func(key []byte) bool) error {
	g, err := s.active(id, nowMicros)
	switch {
	case err != nil || !signed(g.Key[:]):
		return errAdminInactive
	case g.Verbs != Admin:
		return errNotAdmin
	}
	return nil
}

// VerifyBackup returns nil if id names an active token that may make backups, and signed accepts its public key.
func (s *TokenSet) VerifyBackup(id string, nowMicros int64, signed func(key []byte) bool) error {
	g, err := s.active(id, nowMicros)
	switch {
	case err != nil || !signed(g.Key[:]):
		return errInvalidToken
	case g.Verbs != Backup && g.Verbs != Admin:
		return dsv.E(dsv.KindDenied, dsv.CodeAdministration,
			"this token may not make backups: dsvctl token create --verb backup makes one that may")
	}
	return nil
}

// active returns the grant of a token that exists and has not expired.
func (s *TokenSet) active(id string, nowMicros int64) (*grantEntry, error) {
	g := s.grants[bucketOf(id)][id]
	if g == nil || g.expired(nowMicros) {
		return nil, errInvalidToken
	}
	return g, nil
}

// IsActive reports whether a static token is neither revoked nor expired.
func (s *TokenSet) IsActive(id string, nowMicros int64) bool {
	_, err := s.active(id, nowMicros)
	return err == nil
}

// authenticated is caller for a token that makes a request. Each read authenticates it at several nodes, so its rules
// are compiled once. The result is a copy whose fields may be replaced, but whose rules are shared.
func (s *TokenSet) authenticated(g *grantEntry) *Caller {
	slot := &s.recent[bucketOf(g.ID)]
	recent := slot.Load()
	if recent == nil || recent.grant != g {
		recent = &recentCaller{grant: g, caller: *s.caller(g)}
		recent.caller.Rights = slices.Clip(recent.caller.Rights)
		slot.Store(recent)
	}
	return new(recent.caller)
}

func (s *TokenSet) caller(g *grantEntry) *Caller {
	return g.Caller(s.revision, s.Policy())
}
