// Package recovery rebuilds a cluster's log or a node's store from what nodes have applied. It has three parts.
//
// The recovery protocol lets an operator ask a node for a [Report], a snapshot or a backup, and have it close the log.
// [Node] is the client, and [Serve] answers from a [Source]. The protocol needs no log, so it works when that is lost.
//
// A backup is an encrypted and signed copy of one node's store. [Reader] verifies it without a key, and [Restore] loads
// it into a new store.
//
// A rebuilt log is a new generation of topics: "<cluster>.log.1" follows "<cluster>.log". Each partition begins with a
// snapshot, cut into chunks. The operator's tool creates a generation with [Begin] and completes it with [Filled]. A
// node finds it with [Newer], and loads the snapshots that it needs with [Follow].
//
// Nothing that a single node says is trusted. A snapshot counts only if a CONFIG record that the operator has signed
// names its SHA-256, or if k members have confirmed it. See docs/design/protocol-log.md.
package recovery
