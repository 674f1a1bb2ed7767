// Package auth decides who a caller is and what the caller may do. Make a [TokenSet]
// of all grants with [NewTokenSet]; [TokenSet.Authenticate] turns a token into a [Caller],
// and [Caller.Allow] says what that caller may do. There is no I/O and no clock:
// grants go in, decisions come out.
//
// # Tokens
//
// A token is the text
//
//	dsv.<id>.<secret>
//
// where id is 16 characters of [0-9a-f] (8 random bytes, names the token and is no secret) and secret is the unpadded
// base64url form of 32 random bytes: 64 characters in all. An admin token has "admin." in front, so that clients can
// refuse to send it. Any other spelling (upper case, padding, loose trailing bits, white space) is refused. An Ed25519
// key is derived from the 32 bytes, and only its public half is ever stored. The node that a caller shows the token to
// is the gateway. It proves to the other nodes who is calling with a [Signer], so they never see the token.
//
// # Passes and children
//
// The token of a login, and the child of any token, is not in the log. Its text, dsv.p.<secret and chain>, carries a
// [Chain] of signatures instead. [ParseSigner] reads all kinds, and package login decides whether a chain is valid.
//
// # End-to-end tokens
//
// Whether a token is end-to-end is fixed at its creation, and its children inherit that. Its text has "e2e." in front,
// so that clients refuse to send it, but only its grant decides. Such a caller connects to each holder with the token's
// key, and nobody else is served under a protected prefix: see [CheckOrdinary].
//
// # Grants
//
// What a token may do is a grant: roles, or verbs on namespace prefixes, with an expiry time. A prefix matches whole
// segments: "team-a" covers team-a and team-a/x, not team-ab; "" covers every namespace. A role's rules have a
// [Pattern] in its place, so rights can differ from key to key. Only [Caller.Allow] is exact. The checks that cover
// many secrets at once are conservative.
//
// # Administration
//
// Whoever has the verb admin signs settings ([Token.Sign]), and every node verifies the signature at the setting's
// offset in the log. The token itself is never sent. So it has no other verb, and a node refuses it as a bearer token.
// The verb manage is the same for one prefix: see [Prefix.Owns] and [Grant.Excess].
//
// # Refusals
//
// Zero values refuse: a zero [TokenSet] knows nobody, a nil [Caller] may do nothing, a grant without prefixes or verbs
// allows nothing. An unknown token, a wrong secret and an expired token get the same error, and a denial does not
// reveal whether the secret exists.
package auth
