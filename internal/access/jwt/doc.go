// Package jwt reads JSON Web Tokens and key sets, and proves possession of a JWT's signature without revealing it. It
// has no I/O and no clock.
//
// The node that a JWT is shown to calls [Parse], [Key.Verify] and [Key.Prove]. The other nodes get [Token.Unsigned]
// and the proof, and call [ParseUnsigned] and [Key.VerifyProof]. A proof is bound to a [Context], so whoever
// receives it can use it for nothing else. docs/design/logins.md has the equations.
//
// Only RS256, RS384, RS512, ES256 and ES384 have such a proof. Keys come only from a key set: the header fields
// jku, jwk, x5u and x5c are ignored.
package jwt
