// Package state defines the rows of a node's store, and copies them in and out. It needs no running node.
//
// A snapshot of a partition is every row that follows from its records alone, so all nodes that have applied the same
// records have the same snapshot. A backup is the snapshots of all partitions, with the node's shards and tails (the
// newest records of each partition). Both travel in chunks. [Verify] checks a store against its digests.
//
// # Rows
//
// Package meta owns the keys that begin with 'm'. Package control owns those that begin with 'd', and the kinds 'c',
// 'n', 'p' and 'q' below 'r'. All other rows are local to the node. Integers are big endian, and times are in
// microseconds.
//
//	'r' 's' share-set(28)                  a shard, encrypted
//	'r' 'x' txid(26)                       a staged transaction: what it will change here
//	'r' 'x' txid(26) hash(16)              from level 9, several of them: for each txid(26), length(2) and the same
//	'r' 'h' share-set(28)                  a shard that this node should have and lacks
//	'r' 'a' share-set(28)                  when the shard was first found to belong to no version(8)
//	'r' 'd' partition(2) ns 0x00 key 0x00  destroyed versions whose shards must be removed: above this(8), up to this(8)
//	'r' 'b' partition(2) 'r' ns 0x00 key 0x00  which of those were trimmed: above this(8), by this offset(8)
//	'r' 'b' partition(2) 's' ns 0x00 key 0x00 version(8)  the shard of this trimmed version is kept for backups
//	'r' 'b' partition(2) 'g'               the newest trim, and the offsets for whose snapshots no shards are kept
//	'r' 'i'                                the seeds of this store's keys, and of its earlier keys
//	'r' 'l'                                the location of this store
//	'r' 'o'                                the seeds that it had at its previous location
//	'r' 'f'                                this store had all its shards once
//	'r' 'm'                                the public key of this member
//	'r' 'u'                                this store has not looked for all its shards yet
//	'r' 'r'                                how much the heaviest writers have lately added to this store
//	'r' 'g'                                the generation(4) of the log that this store follows, and a flag(1)
//	'r' 'v' generation(8)                  this store has left that log for good
//	'r' 'e' partition(2)                   the leader epoch(4) and topic id(16) of the newest applied record
//	'r' 'k' partition(2)                   the offset up to which all changes of holders are confirmed(8)
//	'r' 'w' partition(2)                   this node got a rank there, and has not checked yet which shards it lacks
//	'r' 't' partition(2)                   the offset of the newest complete checkpoint(8), and when it was first seen(8)
//	'r' 'y' partition(2) ring(1) slot(2)   one of the newest log records: offset(8), append time(8), body
//	'r' 'j' 'e' hash(32)                   an end-to-end credential that this node has seen, until it expires
//	'r' 'j' 'k' hash(32)                   the key set that was last fetched for one revision of an issuer
//	'r' 'j' 'n' accessor(32) expiry(8)     the note that renews a pass or a child, until one step after that expiry
//	'r' 'j' 'r' accessor(32)               the note that revokes a pass or a child, until no renewal can count
//	'r' 'z' partition(2) number(4)         a chunk of a snapshot that is about to be installed
//
// A transaction is in a row 'x' as long as it is undecided here. Its shards have rows of their own, which stay if it
// commits. The key of a shared row comes from the transactions that it had at first, and never changes.
package state
