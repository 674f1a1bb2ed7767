// Package replica keeps this node's copy of the cluster's data. It applies the records of
// the log to the store, stores and returns this node's shards, and tells callers when a
// record is applied. Start with New and Replica.Start. Stage and Fetch serve other nodes,
// View reads the metadata.
//
// # Rows
//
// Keys begin with 'r', but those of tokens with 'd' (tokens.go); integers are big endian.
//
//	'r' 's' share-set(28)                     a shard, encrypted (rows.go)
//	'r' 'x' txid(26)                          a staged transaction: what it will change here
//	'r' 'h' share-set(28)                     a hole
//	'r' 'a' share-set(28)                     when its shard was first found to belong to no version(8)
//	'r' 'd' partition(2) ns 0x00 key 0x00     destroyed versions whose shards have to go: above this(8) up to this(8)
//	'r' 'i'                                   what the keys of this store are made of
//	'r' 'l'                                   where this store lies
//	'r' 'o'                                   what the keys were made of where it lay before
//	'r' 'f'                                   this store had all its shards once
//	'r' 'm'                                   the public key of this member
//	'r' 'u'                                   this store has not looked for all its shards yet
//	'r' 'g'                                   generation of the log that it follows
//	'r' 'v' generation(8)                     it has left that log for good
//	'r' 'c' epoch(8)                          a signed CONFIG of the control topic
//	'r' 'n' epoch(8)                          a signed CONFIG of another partition
//	'r' 'q'                                   digest of the settings
//	'r' 'e' partition(2)                      leader epoch(4) topic id(16) of the newest applied record
//	'r' 'e' 0xffff 't'                        offset and append time of the newest applied record of the control topic
//	'r' 'k' partition(2)                      place up to which all changes of owners are known(8)
//	'r' 'w' partition(2)                      this node got a rank there, and has not looked yet which shards it lacks
//	'r' 't' partition(2)                      place of the newest whole checkpoint(8), when this store first saw it(8)
//	'r' 'y' partition(2) ring(1) slot(2)      one of the newest records: place(8) append time(8) body (tail.go)
//	'r' 'z' partition(2) number(4)            a piece of a state that is about to be taken (spool.go)
//	'r' 'p'                                   position and revision of the settings
//
// A row 'x' exists as long as its transaction is undecided here. Its shards have rows of
// their own, which stay if it commits. Txids begin with the partition and T0, so these rows
// are sorted by age. An index in memory finds them by key (index.go).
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
