// Package login turns JWTs into passes, and decides which passes and children count. It writes nothing to the log,
// and takes no other node's word: docs/design/logins.md has the protocol.
//
// One [Service] plays all parts of a node:
//
//	gateway of a login     Login          admit.go picks the bindings; issue.go collects k endorsements
//	member in a login      Endorse        endorse.go
//	end-to-end login       Direct         direct.go; mode.go keeps the two modes apart
//	gateway of a request   Authenticate   verify.go
//	holder                 Judge          verify.go
//	revocation             Revoke         revoke.go
//	renewal                Renew          renew.go, which also has the member's part
//
// The last two leave a note (note.go). notes_put.go sends and accepts notes, notes.go and notes_store.go keep them, and
// notes_sync.go fetches missed ones.
// claims.go and logout.go judge a JWT in both of the first two parts.
// keyring.go keeps the keys of issuers, which fetch.go gets. restore.go ends all children at a restore.
package login
