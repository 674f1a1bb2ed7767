// Package preflight has what all commands do around a write, so that it has no effect that the user did not expect.
//
// They check beforehand what a cluster's protected prefixes mean for them. Holders enforce those too, but only one
// write at a time, after a gateway has seen the value, and without knowing where that value came from. They make the
// write conditional on the state that they have read or shown, and they report the dates that a new version lacks.
package preflight
