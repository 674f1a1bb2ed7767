package auth

import (
	"crypto/subtle"
	"hash/crc32"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/proof"
)

// TokenSet is an immutable snapshot of all grants at one revision of the
// settings. It is safe for concurrent use; a zero Book knows nobody.
type TokenSet struct {
	revision uint64
	grants   [256]map[string]*entry // by partOf, so that a change copies only a part
}

func partOf(id string) byte { return byte(crc32.ChecksumIEEE([]byte(id))) }

// entry is a grant with its token's last verified statement. A token has one statement for a
// store, since Ed25519 signs the same bytes in the same way.
type entry struct {
	Grant
	judged atomic.Pointer[judged]
}

type judged struct {
	statement string
	store     dsv.StoreID
}

// NewTokenSet takes a snapshot of grants. If two have the same id, the later one counts. A grant that
// [Grant.Validate] refuses is left out.
func NewTokenSet(revision uint64, grants []Grant) *TokenSet {
	return new(TokenSet).With(revision, grants, nil)
}

// With returns the snapshot of a later revision, with granted added and revoked removed.
func (b *TokenSet) With(revision uint64, granted []Grant, revoked []string) *TokenSet {
	later := &TokenSet{revision: revision, grants: b.grants}
	var copied [256]bool
	remove := func(id string) map[string]*entry {
		i := partOf(id)
		if !copied[i] {
			later.grants[i], copied[i] = map[string]*entry{}, true
			maps.Copy(later.grants[i], b.grants[i])
		}
		delete(later.grants[i], id)
		return later.grants[i]
	}
	for _, g := range granted {
		if part := remove(g.ID); g.Validate() == nil {
			g.Prefixes = slices.Clone(g.Prefixes)
			part[g.ID] = &entry{Grant: g}
		}
	}
	for _, id := range revoked {
		remove(id)
	}
	return later
}

// Revision is the revision of the settings the book was made of.
func (b *TokenSet) Revision() uint64 { return b.revision }

// Has reports whether there is a grant for a token id, expired or not.
func (b *TokenSet) Has(id string) bool { return b.grants[partOf(id)][id] != nil }

// Authenticate returns the caller whose token s was made of, at nowMicros (microseconds of Unix
// time). An unknown id, a wrong secret and an expired token get the same KindUnauthenticated
// error. An administrator's token gets KindDenied: it must not be sent.
func (b *TokenSet) Authenticate(s *Signer, nowMicros int64) (*Caller, error) {
	g, err := b.inForce(s.ID, nowMicros)
	if err != nil || subtle.ConstantTimeCompare(s.public[:], g.Key[:]) != 1 {
		return nil, errRefused
	}
	if g.Verbs == Admin {
		return nil, dsv.E(dsv.KindDenied, dsv.CodeAdministration, "this is the token of an administrator: it signs changes and is never sent. "+
			"Others may have seen it now: make a new one with a key of the operator, then dsvctl token revoke "+g.ID)
	}
	return &Caller{ID: "token:" + g.ID, Revision: b.revision, grant: g}, nil
}

// Judge returns the caller that a statement of Signer proves to one of the given stores.
// A token that is not in force is KindUnauthenticated, a wrong statement KindUnavailable.
func (b *TokenSet) Judge(cluster, id string, statement []byte, nowMicros int64, stores ...dsv.StoreID) (*Caller, error) {
	g, err := b.inForce(id, nowMicros)
	if err != nil {
		return nil, err
	}
	if seen := g.judged.Load(); seen == nil || seen.statement != string(statement) || !slices.Contains(stores, seen.store) {
		i := slices.IndexFunc(stores, func(store dsv.StoreID) bool {
			return proof.Verify(g.Key[:], statement, proof.Caller, cluster, []byte(id), store[:])
		})
		if i < 0 {
			return nil, ErrOtherStore
		}
		g.judged.Store(&judged{string(statement), stores[i]})
	}
	return &Caller{ID: "token:" + g.ID, Revision: b.revision, grant: g}, nil
}

// ErrOtherStore is the error of Judge for a wrong statement.
var ErrOtherStore = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "the caller's proof is not for this node's store: the node that asks may lag behind the log")

// VerifyAdmin returns nil if an administrator's token is in force and its key has signed. The
// function signed checks the signature.
func (b *TokenSet) VerifyAdmin(id string, nowMicros int64, signed func(key []byte) bool) error {
	g, err := b.inForce(id, nowMicros)
	switch {
	case err != nil || !signed(g.Key[:]):
		return dsv.E(dsv.KindDenied, dsv.CodeAdministration, "the administrator's token that signed this is not in force, as far as this node has read the log")
	case g.Verbs != Admin:
		return dsv.E(dsv.KindDenied, dsv.CodeAdministration, "the token that signed this lacks the right admin")
	}
	return nil
}

func (b *TokenSet) inForce(id string, nowMicros int64) (*entry, error) {
	g := b.grants[partOf(id)][id]
	if g == nil || g.ExpiresMicros != 0 && nowMicros >= g.ExpiresMicros {
		return nil, errRefused
	}
	return g, nil
}

// Caller is an authenticated caller with what it may do at one revision. A
// nil or zero Caller may do nothing.
type Caller struct {
	ID       string // "token:<id>", what records carry
	Revision uint64 // of the settings that judged it

	grant *entry
}

// Allow returns nil if the caller may do every verb of v on the secret key in
// ns, else a KindDenied error that is the same whatever exists. It never
// allows [Admin].
func (c *Caller) Allow(v Verb, ns dsv.Namespace, key dsv.Key) error {
	if key.IsZero() {
		return ErrDenied
	}
	return c.AllowNamespace(v, ns)
}

// AllowNamespace is Allow for what concerns the namespace ns itself and all
// its secrets: list and watch. It never allows [Admin].
func (c *Caller) AllowNamespace(v Verb, ns dsv.Namespace) error {
	if c == nil || c.grant == nil || v&^AllVerbs != 0 || !c.grant.Verbs.Has(v) {
		return ErrDenied
	}
	if slices.ContainsFunc(c.grant.Prefixes, func(p Prefix) bool { return p.Covers(ns) }) {
		return nil
	}
	return ErrDenied
}

// AllowObserve returns nil if the caller may see the state of the cluster, which is above
// all namespaces.
func (c *Caller) AllowObserve() error {
	if c == nil || c.grant == nil || !c.grant.Verbs.Has(Observe) {
		return errNoObserve
	}
	return nil
}

var errNoObserve = dsv.E(dsv.KindDenied, dsv.CodeAdministration, "this token lacks the right observe, which is needed to look at the cluster; an administrator can make one that has it: dsvctl token create")

// ErrDenied refuses a caller who lacks a right. It is the same whether a secret exists
// or not, and names nothing.
var ErrDenied = dsv.E(dsv.KindDenied, dsv.CodeDenied, "this token lacks the right for this operation in this namespace")

// IDs returns the ids of all grants that are greater than after, sorted.
func (b *TokenSet) IDs(after string) (ids []string) {
	for _, part := range b.grants {
		ids = slices.AppendSeq(ids, maps.Keys(part))
	}
	return slices.Sorted(slices.Values(slices.DeleteFunc(ids, func(id string) bool { return id <= after })))
}

// Below returns the prefixes that cover all namespaces under one prefix in which the caller may do v.
func (c *Caller) Below(v Verb, under Prefix) (list []Prefix) {
	if c == nil || c.grant == nil || !c.grant.Verbs.Has(v) {
		return nil
	}
	for _, p := range c.grant.Prefixes {
		if p.all || p.Covers(under.ns) {
			return []Prefix{under}
		}
		if under.Covers(p.ns) {
			list = append(list, p)
		}
	}
	return list
}
