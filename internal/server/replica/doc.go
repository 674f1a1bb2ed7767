// Package replica keeps this node's copy of the cluster's data. It applies the records of the log to the store,
// stores and returns this node's shards, and tells callers when a record is applied. It never dials another node.
//
// Begin with [New], [Replica.Start] and [Replica.ReadLog]. Package state lists the rows of the store.
//
// # Parts
//
// A [Replica] only assembles its parts and runs them. Other packages take the parts that they use, never the whole:
//
//	Member      names this node, its cluster and the quorum
//	Lifecycle   says whether the replica has stopped, and why
//	Database    runs store transactions, and turns their errors into those for clients
//	Partitions  holds what is applied in memory: heads, CONFIGs, stores and tokens
//	Appender    appends records, and runs barriers (append.go, tick.go)
//	Notifier    tells gateways and watchers what was applied
//	Shards      stages, serves and removes shards, and knows which are missing
//	Identity    holds the keys by which peers know this store
//	Sync        compares this copy with those of the peers
//	Freshness   reports how up to date this copy is
//	Clock       refuses what would go by a wrong time of the log (log_time.go)
//	Settings    changes the settings, and verifies the signatures of admins
//	Inspector   reports what this copy holds (report.go)
//	Recent      keeps the newest records for peers that pull
//	Gossip      exchanges with the peers how far each has applied the log (progress.go)
//
// These parts work in the background, and no other package sees them:
//
//	applier       reads the log and applies it (feed.go, apply.go)
//	puller        gets records from peers while Kafka delivers none (pull.go, tally.go)
//	scrubber      compares the stored shards with the versions
//	joiner        makes this store the current one of its node
//	ownerTracker  learns when enough peers have applied a change of holders
//	checkpointer  writes checkpoints into the log, and trims it
//	upkeep        removes what has expired, and finishes changes of the members
//
// findings.go lists the detectors behind Replica.Health.
//
// # Applying the log
//
// One store transaction applies many records, and stores their positions too. Its effects become visible in memory
// only after the commit.
//
// A shard must not be staged after its transaction was decided. So [Shards.Stage] and the applier both hold the
// transaction's latch. Only transactions that expire are decided without the latch, and a sweep removes what is left
// of them within a second.
//
// # After an unclean close
//
// The store gets a new id, because it may have lost what it acknowledged. New verifies the metadata, and the scrubber
// then looks for every shard. See docs/design/protocol-recovery.md.
package replica
