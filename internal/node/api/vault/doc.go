// Package vault speaks Vault's HTTP API, as far as its clients need it for secrets: the KV engine with its mounts, the
// routes that describe a server and a token, and logins. It is an [api.Protocol] on the same pipeline as the native
// API. It stores nothing, and makes no access decisions. Start with table.go.
//
// # Names
//
// The header X-Vault-Namespace, the mount and the path are joined. The last segment is the key, and the rest is
// the namespace: /v1/secret/data/a/b is the key b in secret/a. Bytes outside DSV's alphabet are stored as %XX,
// which clients of this protocol never see (path.go).
//
// Mounts do not affect that name. A mount only tells clients where in the path to insert data/ (mounts.go), or, in KV
// version 1, that every path below it is an entry (resolve.go). A mount that was enabled is "recorded" in the log. Any
// other first segment acts as a mount of version 2. If a client names an unrecorded mount that contains a slash, it
// drops a part of that name (dropped_mount.go).
//
// # Values
//
// An entry is a secret whose value is a JSON object, and is marked as JSON. It is never decoded into Go values. So
// numbers keep their digits, and every buffer that has held a value can be wiped (json.go, entry.go). The entry
// FOLDER/@all is not stored, and has all secrets of a namespace as its fields (view.go).
//
// # Compatibility
//
// Clients match status codes and texts of errors, so those are Vault's. tests/interop/clients compares the responses with a
// real OpenBao's, and docs/reference/vault-differences.md lists the differences. This package's tests check what is DSV's own.
package vault
