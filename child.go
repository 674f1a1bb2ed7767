package dsv

import "time"

// ChildRequest asks for a child of the caller's token.
type ChildRequest struct {
	// Life is how long the child lasts: an hour if it is 0, and never longer than 24 hours or its parent.
	Life time.Duration
	// Roles are those of the parent's roles that the child keeps. Without any, it keeps all.
	Roles []string
	// Verbs are the only verbs that the child's rules allow. Without any, they allow the same as the parent's.
	Verbs []string
}

// TokenRef names a token by exactly one of its fields. Whoever has the text may act for the token. An accessor serves
// only the token itself and its parent.
type TokenRef struct {
	Token    Secret
	Accessor string
}
