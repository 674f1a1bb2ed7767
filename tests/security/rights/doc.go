// Package rights tests rules with keys, wildcards and exceptions on every route, with five nodes in a synctest bubble.
// Random rules must agree with a naive matcher that shares no code with package auth.
package rights
