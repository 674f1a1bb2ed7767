package gateway

// This file decides what the audit log keeps of a search. People search for values that have leaked, so a text is
// kept only if it is the name of something.

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// isSearch reports whether the target of an access only filters a result, and so may be any text that was searched for.
func (a Access) isSearch() bool {
	listsHistory := a.Verbs == auth.History && a.Scope != ScopeSecret
	listsLayers := a.asksForLayers || a.Verbs == auth.List|auth.Read && a.Scope == ScopeNamespaceAny
	return listsHistory || listsLayers || a.Verbs == auth.Audit || a.Verbs == auth.List || a.Verbs == auth.Watch
}

// knownPrefix returns path if a secret has or had that name, and otherwise the nearest namespace that has a secret in
// or below it. Whatever cannot be looked up counts as unknown.
func knownPrefix(db *replica.Database, partitions *replica.Partitions, path dsv.Path) (known dsv.Path) {
	if db == nil || path.NS.IsZero() {
		return known
	}
	_ = db.View(func(tx store.Txn) error {
		if !path.Key.IsZero() {
			if _, exists, _ := meta.LookupSecret(tx, partitions.PartitionOf(path.NS), path); exists {
				known = path
				return nil
			}
		}
		if hasSecrets(partitions, tx, path.NS) {
			known.NS = path.NS
			return nil
		}
		segments := strings.Split(path.NS.String(), "/")
		for i := range segments {
			ns, err := dsv.ParseNamespace(strings.Join(segments[:i+1], "/"))
			if err != nil || !hasSecrets(partitions, tx, ns) && !hasSecretsBelow(partitions, tx, ns) {
				break
			}
			known.NS = ns
		}
		return nil
	})
	return known
}

func hasSecrets(partitions *replica.Partitions, tx store.Txn, ns dsv.Namespace) bool {
	first, _ := meta.NextNamespace(tx, partitions.PartitionOf(ns), ns.String(), "")
	return first == ns
}

func hasSecretsBelow(partitions *replica.Partitions, tx store.Txn, ns dsv.Namespace) bool {
	for p := range dsv.Partition(partitions.Count()) {
		if first, _ := meta.NextNamespace(tx, p, ns.String()+"/", ""); !first.IsZero() {
			return true
		}
	}
	return false
}

// isKnownToken reports whether a caller is the id or the name of a token. What cannot be looked up counts as unknown.
func isKnownToken(db *replica.Database, caller string) bool {
	had, _ := replica.Read(db, func(tx store.Txn) (bool, error) { return control.HadToken(tx, caller) })
	return had
}

// resultHasCaller reports whether the result of a query contains a caller's id or name. It is not enough that the
// result has rows, since the summary for an account matches any name.
func resultHasCaller(answer any, caller string) bool {
	is := func(id, name string) bool { return id == caller || name == caller }
	switch a := answer.(type) {
	case dsv.AuditEvents:
		return slices.ContainsFunc(a.Events, func(e dsv.AuditEvent) bool { return is(e.Caller, e.CallerName) })
	case dsv.AuditRecords:
		return slices.ContainsFunc(a.Records, func(r dsv.AuditRecord) bool { return is(r.Caller, r.CallerName) })
	case dsv.AuditReads:
		return slices.ContainsFunc(a.Reads, func(r dsv.AuditUse) bool { return is(r.Caller, r.CallerName) })
	}
	return false
}

// queryDetail returns the detail for the audit record of a query. It includes the caller that was searched for only if
// that caller exists.
func queryDetail(db *replica.Database, name, caller string, answer any) string {
	switch {
	case caller == "":
		return name
	case resultHasCaller(answer, caller) || isKnownToken(db, caller):
		return name + " " + caller
	}
	return name + " (unknown caller)"
}
