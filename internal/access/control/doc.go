// Package control is the state machine of the control topic, which holds the cluster's CONFIGs and its settings.
// A setting creates or revokes a token, changes a role, an issuer or a binding, or logs somebody out.
//
// A setting is signed by its author, who is the operator, an admin or a prefix admin, and appended to the topic.
// Each node checks the signature itself when it applies the record, so no node has to trust the one that appended it.
// A setting also carries the next revision of its item, so a replayed record has no effect. [Validate] has the rules.
//
// The machine is deterministic, like package meta: [Apply] depends only on the rows of a store transaction and on
// the record, so all nodes that apply the same records have the same rows. It uses no clock, randomness or goroutine.
//
// # Rows
//
// Integers are big endian. The active CONFIG lies under meta.Prefix(commitlog.Control). The rows below 'd' are items of
// package datastore. Their index rows are local to each node: no snapshot, digest or decision depends on them.
//
//	"dtoken:" id               an active token
//	"dremoved-token:" id       a revoked token
//	"drole:" id                a role; likewise "dissuer:" and "dbinding:"
//	"dremoved-item:" type:id   a deleted role, issuer or binding
//	"dlogout:" id              the last logout of an accessor or a name
//	"dchange:" id              a setting or CONFIG that took effect, with its item before and after: see [History]
//	'r' 'c' epoch(8)           a signed CONFIG that took effect in the control topic
//	'r' 'n' epoch(8)           a signed CONFIG that took effect in another partition
//	'r' 'p'                    the newest applied offset(8), and the revision(8)
//	'r' 'q'                    the digest of the settings
//	'r' 'e' 0xffff 't'         the offset and append time of the newest applied record, as varints
package control
