package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// This file makes every access decision of the gateway, for the API and .env files too. A test keeps it so.
// Holders do not rely on these decisions: each checks the caller again.

// Access describes what a caller wants to do. It holds no secret, so it may be logged.
// The zero Access is never allowed.
type Access struct {
	Scope Scope
	Verbs auth.Verb
	Path  dsv.Path    // has a key only with ScopeSecret; is zero from ScopeTree on
	Tree  auth.Prefix // only with ScopeTree and ScopeWholeTree

	asksForLayers bool // dsvctl asks that before any search, about whatever was typed
}

// Scope says what an Access is about, and how its verbs count.
type Scope uint8

// The scopes.
const (
	ScopeSecret       Scope = iota + 1 // all of the verbs, on one secret
	ScopeNamespace                     // all of the verbs, on a namespace and all its secrets
	ScopeNamespaceAny                  // one of the verbs, on some key of a namespace
	ScopeTree                          // one of the verbs, on some secret under a prefix
	ScopeCluster                       // the verb observe
	ScopeWholeTree                     // all of the verbs, on all secrets under a prefix
)

// OnSecret describes an access to one secret that needs all of the verbs.
func OnSecret(verbs auth.Verb, path dsv.Path) Access {
	return Access{Scope: ScopeSecret, Verbs: verbs, Path: path}
}

// OnNamespace describes an access to a whole namespace that needs all of the verbs.
func OnNamespace(verbs auth.Verb, ns dsv.Namespace) Access {
	return Access{Scope: ScopeNamespace, Verbs: verbs, Path: dsv.Path{NS: ns}}
}

// AnyOnNamespace describes an access to a namespace for which one of the verbs on one key is enough.
// Each key that the request touches must then be authorized separately.
func AnyOnNamespace(verbs auth.Verb, ns dsv.Namespace) Access {
	return Access{Scope: ScopeNamespaceAny, Verbs: verbs, Path: dsv.Path{NS: ns}}
}

// OnCluster describes an access to the status of the cluster.
func OnCluster() Access {
	return Access{Scope: ScopeCluster, Verbs: auth.Observe}
}

// OnWholeTree describes an access that needs all of the verbs on all secrets under a prefix.
func OnWholeTree(verbs auth.Verb, tree auth.Prefix) Access {
	return Access{Scope: ScopeWholeTree, Verbs: verbs, Tree: tree}
}

// OnEverything describes an access that needs all of the verbs on all namespaces.
func OnEverything(verbs auth.Verb) Access { return OnWholeTree(verbs, auth.Everything) }

// onMetadata describes an access to the labels and limits of a secret. A path without a key stands for the limits of
// the namespace, which also apply to all namespaces below it.
func onMetadata(verbs auth.Verb, path dsv.Path) Access {
	if path.Key.IsZero() {
		return OnWholeTree(verbs, auth.PrefixOf(path.NS))
	}
	return OnSecret(verbs, path)
}

// target returns the secret or the namespace that an access names.
func (a Access) target() dsv.Path {
	if a.Path.NS.IsZero() {
		return dsv.Path{NS: a.Tree.Namespace()}
	}
	return a.Path
}

// Authorize returns nil if the caller may have the access, and a KindDenied error otherwise. The error is
// the same whether the secret or namespace exists or not. Use Authorize wherever a denial refuses a request
// or a part of it. One request may be authorized more than once.
func (s *Session) Authorize(a Access) error {
	err := s.decide(a)
	s.auditAccess(a, err)
	return s.explainDenial(a, err)
}

// explainDenial replaces a plain denial by one that names the caller, the verbs and the namespace.
func (s *Session) explainDenial(a Access, err error) error {
	switch {
	case dsv.CodeOf(err) != dsv.CodeDenied:
		return err
	case a.Scope == ScopeWholeTree:
		return s.Caller.TreeDenial(a.Verbs, a.Tree)
	}
	return s.Caller.Denial(a.Verbs, a.target())
}

// Can reports whether Authorize would allow the access. Use it where the answer only selects how a request
// is served, and nothing is refused.
func (s *Session) Can(a Access) bool {
	return s.decide(a) == nil
}

// denial returns the error that Authorize would, without an audit record. Call Authorize if it then refuses the request.
func (s *Session) denial(a Access) error { return s.explainDenial(a, s.decide(a)) }

// accessToLayers returns the access by which the caller may learn which layers a namespace has, or else that of a
// reader. Any right in the namespace is enough, and so is the right to review who has one.
func (s *Session) accessToLayers(ns dsv.Namespace) Access {
	accesses := []Access{AnyOnNamespace(auth.Read, ns), AnyOnNamespace(auth.SecretVerbs, ns), AnyOnNamespace(auth.Audit, ns)}
	if !s.Protected.Covers(ns.String()) {
		accesses = append(accesses, OnCluster())
	}
	access := accesses[max(slices.IndexFunc(accesses, s.Can), 0)]
	access.asksForLayers = true
	return access
}

func (s *Session) mayKnowLayers(ns dsv.Namespace) bool { return s.Can(s.accessToLayers(ns)) }

// mayListEnvironment reports whether a list of environments may name one to the caller.
func (s *Session) mayListEnvironment(ns dsv.Namespace) bool {
	mayObserve := s.Can(OnCluster()) && !s.Protected.Covers(ns.String())
	return s.Can(AnyOnNamespace(auth.List, ns)) || s.Can(AnyOnNamespace(auth.Audit, ns)) || mayObserve
}

func (s *Session) decide(a Access) error {
	if err := s.decideByRights(a); err != nil {
		return err
	}
	return s.decideByProtection(a)
}

// decideByProtection denies the protected prefixes to a caller that is not end-to-end. A list or a watch that starts
// above such a prefix is allowed, and omits the prefix. So is a change of a mount above one, since a mount's row
// governs no secret.
func (s *Session) decideByProtection(a Access) error {
	switch {
	case len(s.Protected) == 0, s.Caller.EndToEnd, a.Verbs&auth.SecretVerbs == 0:
		return nil
	case a == InMount(a.Tree.Namespace()): // Otherwise a request of Vault's API would miss its mount, and be refused for the wrong reason.
		return nil
	case a.Scope == ScopeWholeTree && a != OnMount(a.Tree.Namespace()):
		return auth.CheckOrdinaryTree(s.Protected, a.Tree)
	case a.Scope == ScopeWholeTree:
		return auth.CheckMount(s.Protected, a.Tree.Namespace())
	}
	return auth.CheckOrdinary(s.Protected, a.target().NS)
}

func (s *Session) decideByRights(a Access) error {
	switch a.Scope {
	case ScopeSecret:
		return s.Caller.Allow(a.Verbs, a.Path.NS, a.Path.Key)
	case ScopeNamespace:
		return s.Caller.AllowNamespace(a.Verbs, a.Path.NS)
	case ScopeNamespaceAny:
		if s.Caller.HasAnyIn(a.Verbs, a.Path.NS) {
			return nil
		}
	case ScopeTree:
		if s.Caller.HasAnyUnder(a.Verbs, a.Tree) {
			return nil
		}
	case ScopeWholeTree:
		return s.Caller.AllowTree(a.Verbs, a.Tree)
	case ScopeCluster:
		return s.Caller.AllowObserve()
	}
	return auth.ErrDenied
}

// AuthorizeListing authorizes a listing of the namespaces at and below a given one ("" for all). It returns the
// prefixes under which the listing can find something.
func (s *Session) AuthorizeListing(below string) ([]auth.Prefix, error) {
	tree, err := auth.ParsePrefix(below)
	if err != nil {
		return nil, err
	}
	if err := s.Authorize(Access{Scope: ScopeTree, Verbs: auth.List, Tree: tree}); err != nil {
		return nil, err
	}
	return s.RuleRoots(auth.List, tree), nil
}

// RuleRoots returns the prefixes within tree at which the caller's rules with one of the verbs begin. It only narrows a
// search, and authorizes nothing.
func (s *Session) RuleRoots(verbs auth.Verb, tree auth.Prefix) []auth.Prefix {
	return s.Caller.Roots(verbs, tree)
}

// authorizeKeys is Authorize for several secrets of one namespace.
func (s *Session) authorizeKeys(verbs auth.Verb, ns dsv.Namespace, keys []dsv.Key) error {
	if i := slices.IndexFunc(keys, s.keyHider(verbs, ns)); i >= 0 {
		return s.Authorize(OnSecret(verbs, dsv.Path{NS: ns, Key: keys[i]}))
	}
	return s.Authorize(AnyOnNamespace(verbs, ns))
}

// keyHider returns a function that reports whether the caller lacks a verb on a key of a namespace.
func (s *Session) keyHider(verb auth.Verb, ns dsv.Namespace) func(dsv.Key) bool {
	return func(key dsv.Key) bool { return !s.Can(OnSecret(verb, dsv.Path{NS: ns, Key: key})) }
}

// mayNameUnreadable reports whether a status may name an unreadable version of a secret to this caller. Only ordinary
// callers get a status, and under a protected prefix audit is the only verb that shows them names.
func (s *Session) mayNameUnreadable(path dsv.Path) bool {
	if s.Protected.Covers(path.NS.String()) {
		return s.Can(OnSecret(auth.Audit, path))
	}
	return s.Can(OnSecret(auth.List, path))
}

// mayNameNamespace is mayNameUnreadable for a namespace that is written to.
func (s *Session) mayNameNamespace(ns dsv.Namespace) bool {
	if s.Protected.Covers(ns.String()) {
		return s.Can(AnyOnNamespace(auth.Audit, ns))
	}
	return s.Can(AnyOnNamespace(auth.List, ns))
}

// authorizeBearer refuses a caller whose token must never be sent to a gateway.
func authorizeBearer(caller *auth.Caller) error { return caller.AllowViaGateway() }

// reauthorize is Authorize after a wait, during which the token may have expired, been revoked, or had its rights
// changed. It returns a session with the current rights, which is s itself if nothing has changed.
func (au *Authenticator) reauthorize(ctx context.Context, s *Session, a Access) (*Session, error) {
	caller, err := au.callerOf(ctx, s.Signer, s.Signer.Chain)
	if err != nil {
		return nil, err
	}
	protected := au.partitions.Protected()
	if s.hasRights(caller, protected) {
		return s, nil
	}
	current := *s
	current.Caller = caller
	current.Protected = protected
	if current.Can(a) {
		return &current, nil
	}
	return nil, current.Authorize(a)
}

// isCurrent reports whether reauthorize would return s itself, as far as this node can tell without a wait.
func (au *Authenticator) isCurrent(s *Session) bool {
	var caller *auth.Caller
	var err error
	if chain := s.Signer.Chain; chain != nil {
		caller, err = au.loginService.Recheck(chain)
	} else {
		caller, err = au.partitions.Tokens().Authenticate(s.Signer, time.Now().UnixMicro())
	}
	return err == nil && s.hasRights(caller, au.partitions.Protected())
}

// hasRights reports whether the session has the rights that its caller has now.
func (s *Session) hasRights(current *auth.Caller, protected dsv.Protected) bool {
	return current.HasRightsOf(s.Caller) && slices.Equal(protected, s.Protected)
}

// Command is an admin's request to one node. It is signed for that node's store and for one
// connection, so it cannot be replayed.
type Command struct {
	Author     string // the id of the admin token
	Signature  []byte
	Connection []byte // 32 bytes of keying material, exported from the TLS connection
	Payload    []byte // what is to be done
}

// authorizeCommand is Authorize for a Command, which has a signature instead of a session.
// Signed settings do not come here: every node verifies them when it applies the log.
func (c *Cluster) authorizeCommand(m Command) error {
	store := c.identity.ID()
	return c.settings.VerifyAdmin(m.Author, func(key []byte) bool {
		return proof.Verify(key, m.Signature, proof.Command, c.member.ClusterID, store[:], m.Connection, m.Payload)
	})
}
