package audit

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Scope says which records a caller may see. The zero Scope sees nothing.
type Scope struct {
	caller *auth.Caller
	trees  []string // All records in scope lie in or below these namespaces.
	all    bool
}

// ScopeOf returns the scope in which a caller has the verb audit.
func ScopeOf(c *auth.Caller) Scope {
	return Scope{
		caller: c,
		trees:  lists.Map(c.Roots(auth.Audit, auth.Everything), auth.Prefix.String),
		all:    c.AllowTree(auth.Audit, auth.Everything) == nil,
	}
}

// All reports whether the scope has every record, also those without a namespace.
func (s Scope) All() bool { return s.all }

// HasSecret reports whether the records of a secret are in scope.
func (s Scope) HasSecret(path dsv.Path) bool { return s.caller.VerbsOn(path).Has(auth.Audit) }

// HasTree reports whether the records of all secrets that can lie under a prefix are in scope.
func (s Scope) HasTree(tree auth.Prefix) bool { return s.caller.AllowTree(auth.Audit, tree) == nil }

// has reports whether a record with a namespace is in scope. One without a key may be about any key, so it needs the
// whole namespace. But a summed record of fetches needs only one key: without it, the reads of that key would seem
// complete.
func (s Scope) has(r *auditpb.Record) bool {
	if s.all {
		return true
	}
	if r.Key != "" {
		path, err := dsv.ParsePath(r.Namespace, r.Key)
		return err == nil && s.HasSecret(path)
	}
	ns, _ := dsv.ParseNamespace(r.Namespace) // Nobody has a right in the zero Namespace.
	if r.Summed && IsFetch(r) {
		return s.caller.HasAnyIn(auth.Audit, ns)
	}
	return s.caller.AllowNamespace(auth.Audit, ns) == nil
}

// Matcher returns the function that reports whether a record is in scope and matches a filter.
func (s Scope) Matcher(f *auditpb.Filter) func(*auditpb.Record) bool {
	return newSelector(f, s).matches
}
