// Package replica keeps this node's copy of the cluster's data. It applies the records of
// the log to the store, stores and returns this node's shards, and tells callers when a
// record is applied. Start with New and Replica.Start. Stage and Fetch serve other nodes,
// View reads the metadata.
//
// # Applying the log
//
// feed.go reads the log, and apply.go applies many records in one store transaction, which
// also stores their positions.
//
// Stage and the apply loop can meet at one transaction: a shard must not be staged after
// its transaction was decided. So both hold the transaction's latch (latch.go). Only
// transactions that expire are decided without it; a loop removes what is left of them
// within a second (sweep in decide.go).
//
// # After an unclean close
//
// The store gets a new id (docs/PROTOCOL.md). The metadata are checked (verify.go), and then all shards (audit.go).
package replica
