package coordinator

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
)

// This file makes every access decision of the gateway, for the API and .env files too. A test keeps it so.
// Holders do not rely on these decisions: each checks the caller again.

// Access describes what a caller wants to do. It holds no secret, so it may be logged.
// The zero Access is never allowed.
type Access struct {
	Scope Scope
	Verbs auth.Verb
	Path  dsv.Path    // has a key only with ScopeSecret; is zero from ScopeTree on
	Tree  auth.Prefix // only with ScopeTree
}

// Scope says what an Access is about, and how its verbs count.
type Scope uint8

// The scopes.
const (
	ScopeSecret       Scope = iota + 1 // all of the verbs, on one secret
	ScopeNamespace                     // all of the verbs, on a namespace and all its secrets
	ScopeNamespaceAny                  // at least one of the verbs, on a namespace
	ScopeTree                          // all of the verbs, on at least one namespace under a prefix
	ScopeCluster                       // the verb observe
	ScopeEverything                    // all of the verbs, on all namespaces
)

// OnSecret describes an access to one secret that needs all of the verbs.
func OnSecret(verbs auth.Verb, path dsv.Path) Access {
	return Access{Scope: ScopeSecret, Verbs: verbs, Path: path}
}

// OnNamespace describes an access to a whole namespace that needs all of the verbs.
func OnNamespace(verbs auth.Verb, ns dsv.Namespace) Access {
	return Access{Scope: ScopeNamespace, Verbs: verbs, Path: dsv.Path{NS: ns}}
}

// AnyOnNamespace describes an access to a namespace for which one of the verbs is enough.
func AnyOnNamespace(verbs auth.Verb, ns dsv.Namespace) Access {
	return Access{Scope: ScopeNamespaceAny, Verbs: verbs, Path: dsv.Path{NS: ns}}
}

// OnCluster describes a look at the state of the cluster.
func OnCluster() Access {
	return Access{Scope: ScopeCluster, Verbs: auth.Observe}
}

// OnEverything describes an access that needs all of the verbs on all namespaces.
func OnEverything(verbs auth.Verb) Access {
	return Access{Scope: ScopeEverything, Verbs: verbs}
}

// Authorize returns nil if the caller may have the access, and a KindDenied error otherwise. The error is
// the same whether the secret or namespace exists or not. Use Authorize wherever a denial refuses a request
// or a part of it. One request may be authorized more than once.
func (s *Session) Authorize(a Access) error {
	err := s.decide(a)
	s.recordAccess(a, err)
	return s.explain(a, err)
}

// explain has a denial name the caller, the verbs and the namespace.
func (s *Session) explain(a Access, err error) error {
	switch {
	case dsv.CodeOf(err) != dsv.CodeDenied:
		return err
	case a.Scope == ScopeTree:
		return s.Caller.Denial(a.Verbs, a.Tree.Namespace())
	}
	return s.Caller.Denial(a.Verbs, a.Path.NS)
}

// Can reports whether Authorize would allow the access. Use it where the answer only selects how a request
// is served, and nothing is refused.
func (s *Session) Can(a Access) bool {
	return s.decide(a) == nil
}

func (s *Session) decide(a Access) error {
	switch a.Scope {
	case ScopeSecret:
		return s.Caller.Allow(a.Verbs, a.Path.NS, a.Path.Key)
	case ScopeNamespace:
		return s.Caller.AllowNamespace(a.Verbs, a.Path.NS)
	case ScopeNamespaceAny:
		for verb := auth.Verb(1); verb <= auth.AllVerbs; verb <<= 1 {
			if a.Verbs.Has(verb) && s.Caller.AllowNamespace(verb, a.Path.NS) == nil {
				return nil
			}
		}
	case ScopeTree:
		if len(s.Caller.Below(a.Verbs, a.Tree)) > 0 {
			return nil
		}
	case ScopeEverything:
		all, _ := auth.ParsePrefix("")
		if slices.Contains(s.Caller.Below(a.Verbs, all), all) {
			return nil
		}
	case ScopeCluster:
		return s.Caller.AllowObserve()
	}
	return auth.ErrDenied
}

// Listable authorizes a listing of the namespaces at and below one ("" for all). It returns the prefixes
// that the listing must keep to.
func (s *Session) Listable(below string) ([]auth.Prefix, error) {
	tree, err := auth.ParsePrefix(below)
	if err != nil {
		return nil, err
	}
	if err := s.Authorize(Access{Scope: ScopeTree, Verbs: auth.List, Tree: tree}); err != nil {
		return nil, err
	}
	return s.Caller.Below(auth.List, tree), nil
}

// logKinds maps the operations that change a secret to their kinds in the log.
var logKinds = map[dsv.OpKind]metapb.OpKind{
	dsv.OpCreate:   metapb.OpKind_CREATE,
	dsv.OpUpdate:   metapb.OpKind_UPDATE,
	dsv.OpPut:      metapb.OpKind_PUT,
	dsv.OpDelete:   metapb.OpKind_DELETE,
	dsv.OpUndelete: metapb.OpKind_UNDELETE,
	dsv.OpDestroy:  metapb.OpKind_DESTROY,

	dsv.OpDeleteVersions:   metapb.OpKind_DELETE_VERSIONS,
	dsv.OpUndeleteVersions: metapb.OpKind_UNDELETE_VERSIONS,
	dsv.OpSetMetadata:      metapb.OpKind_SET_METADATA,
	dsv.OpPurge:            metapb.OpKind_PURGE,
	dsv.OpImport:           metapb.OpKind_IMPORT,
}

// VerbsOf returns the verbs that an operation needs. An unknown operation has none, and is never allowed.
func VerbsOf(kind dsv.OpKind) auth.Verb {
	if kind == dsv.OpGet {
		return auth.Read
	}
	return auth.VerbsOf(logKinds[kind])
}

// Command is an administrator's request to one node. It is signed for that node's store and for one
// connection, so it cannot be replayed.
type Command struct {
	Author     string // the id of the administrator's token
	Signature  []byte
	Connection []byte // 32 bytes of keying material, exported from the TLS connection
	Text       []byte // what is to be done
}

// authorizeCommand is Authorize for a Command, which has a signature instead of a session.
// Signed settings do not come here: every node verifies them when it applies the log.
func (c *Coordinator) authorizeCommand(m Command) error {
	store := c.rep.Identity().ID()
	return c.rep.VerifyAdmin(m.Author, func(key []byte) bool {
		return proof.Verify(key, m.Signature, proof.Command, c.rep.ClusterID(), store[:], m.Connection, m.Text)
	})
}
