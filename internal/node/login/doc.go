// Package login turns JWTs into passes (short-lived tokens), and decides whether a pass or a child token is valid. It
// writes nothing to the log, and trusts no single other node. docs/design/logins.md has the full protocol. Start with
// [Service.Login] in issue.go.
//
// # Logins
//
// A client sends its JWT to any node, the gateway. The gateway verifies the JWT, finds the bindings that admit it
// (admit.go), and drafts a pass. It sends all members that pass, the JWT without its signature, and a zero-knowledge
// proof of the signature. Each member repeats the checks (claims.go, logout.go) with its own copy of the issuer's keys
// (keyring.go, fetch.go), and then endorses the pass by signing it (endorse.go). A pass needs the endorsements of k
// members, so no node can invent a login.
//
// An end-to-end client does the gateway's part itself (end_to_end.go), with issuers that serve only that mode (mode.go).
// If it sends a credential to a gateway by mistake, that raises a finding (exposed.go).
//
// # Requests
//
// A pass carries its endorsements, and a child token (child.go) also carries its parent's signature. These make up
// the token's chain. The gateway of a request checks the chain in [Service.Authenticate], and each holder checks it
// again in [Service.AuthenticateStatement] (verify.go). A restore invalidates all child tokens (restore.go).
//
// # Revocations and renewals
//
// [Service.Revoke] and [Service.Renew] each produce a signed note (note.go). They succeed once all but k-1 members have
// stored it (notes_put.go), so that any k members include one that has it. Each node indexes and stores its notes
// (notes.go, notes_store.go), and fetches those that it has missed from the other members (notes_sync.go).
package login
