// Package recovery rebuilds a cluster's log or a node's store from what nodes have applied. It has three parts.
//
// The recovery protocol lets an operator ask a node for a [Report], a snapshot or a backup, and have it close the log.
// [Client] sends the requests, and [Serve] answers them from a [Source]. The protocol does not use the log, so it
// still works when the log is lost.
//
// A backup is an encrypted and signed copy of one node's store. [Reader] verifies it without a key, and [Restore] loads
// it into a new store.
//
// A rebuilt log is a new generation of topics: "<cluster>.log.1" follows "<cluster>.log". Each partition begins with a
// snapshot, cut into chunks. The operator's tool creates a generation with [BeginGeneration], writes the snapshots,
// and marks them as complete with [FilledSetting]. A node finds the generation with [NewestGeneration], and loads the
// snapshots that it needs with [Follow]. Follow also loads a checkpoint if the records that the node needs were trimmed.
//
// No single node is trusted. A snapshot is accepted only if a CONFIG record that the operator has signed names its
// SHA-256, or if k members have confirmed it. See docs/design/protocol-log.md.
package recovery
