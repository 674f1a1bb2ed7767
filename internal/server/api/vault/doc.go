// Package vault speaks Vault's HTTP API, as far as its clients need it for secrets: the KV engine with its mounts,
// the routes that describe a server and a token, and logins. It is a [api.Protocol] on the same pipeline as the
// native API, stores nothing, and decides nothing about who may do what. Start with table.go.
//
// # Names
//
// The header X-Vault-Namespace, the mount and the path are joined. The last segment is the key, and the rest is
// the namespace: /v1/secret/data/a/b is the key b in secret/a. Bytes outside DSV's alphabet are stored as %XX,
// which clients of this protocol never see (path.go).
//
// A mount never changes that name. It tells clients where to put data/ (mounts.go), or in version 1 that all
// paths below it are entries (resolve.go). A client that names an unrecorded mount with a slash loses a part of
// that name (dropped_mount.go).
//
// # Values
//
// An entry is a secret whose value is a JSON object, and is marked so. It is never decoded into Go values. So
// numbers keep their digits, and every buffer that has held a value can be wiped (json.go, entry.go).
//
// # Compatibility
//
// Clients match status codes and texts of errors, so those are Vault's. tests/interop/clients compares the answers with
// a real OpenBao's, and docs/reference/vault-differences.md lists the differences. This package's tests check what is
// DSV's own.
package vault
