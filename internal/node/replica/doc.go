// Package replica keeps this node's copy of the cluster's data: the metadata, which every node derives from the log,
// and the shards that this node holds. It never dials another node. In this package a bare "record" is a log record.
//
// # A write and a read
//
// A write is a two-phase commit that the log decides. The gateway sends each holder a PREPARE with that holder's
// shards. [Stager.Stage] stores them durably, after which the transaction is "staged", and returns a signed
// acknowledgement. With w acknowledgements the gateway appends a COMMIT to the log. Every node applies that record
// by the same rules (package meta), and so reaches the same decision. A holder then keeps or removes its staged
// shards, or notes that it misses them, for package repair. A staged transaction that gets no COMMIT expires.
//
// A read calls [Shards.Fetch] at several holders. Besides its shard, each reports what it has applied and what it
// has staged, from which the gateway can tell whether it has missed a write. Package holder decides who may
// stage or fetch a shard.
//
// A store has an id, which is its public signing key, and gets a new one if it may have lost data. A JOIN record makes
// it the "active" store of its node. Only the acknowledgements and the confirming responses of active stores count.
//
// Start reading at [New], [Replica.Start] and [Replica.ReadLog]. Then follow a write through prepare.go, apply.go and
// decide.go, and a read through fetch.go. Package state lists the rows of the store.
//
// # Parts
//
// A [Replica] only assembles its parts and runs them. Other packages take the parts that they use, never the whole:
//
//	Member      names this node, its cluster and the quorum
//	Lifecycle   reports whether the replica has stopped, and why
//	Database    runs store transactions, and turns their errors into those for clients
//	Partitions  holds what is applied in memory: heads, CONFIGs, stores and tokens
//	Appender    appends records, and runs barriers (append.go, barrier.go)
//	Notifier    tells gateways and watchers what was applied
//	Shards      reads, keeps and removes the rows of shards
//	Stager      stores and acknowledges the shards of undecided transactions (prepare.go)
//	Repairs     lists the missing shards, and computes parts for the repairs of others
//	Identity    holds the keys by which peers know this store
//	Sync        compares this copy with those of the peers
//	Freshness   reports how up to date this copy is
//	Clock       refuses requests that a wrong log time would falsify (log_time.go)
//	Settings    changes the settings, and verifies the signatures of admins
//	Inspector   reports what this copy holds (report.go)
//	Origins     tells the audit log how the cluster and its stores began
//	Recent      keeps the newest records for peers that pull
//	Gossip      exchanges with the peers how far each has applied the log (progress.go)
//
// These parts work in the background, and no other package sees them:
//
//	applier        reads the log and applies it (feed.go, demand.go, apply.go)
//	puller         gets records from peers while Kafka delivers none (pull.go, tally.go)
//	scrubber       compares the stored shards with the versions
//	joiner         makes this store the active one of its node
//	holderTracker  learns when enough peers have applied a holder change
//	checkpointer   writes checkpoints into the log, and trims it
//	evictor        removes the trimmed shards that backups need no longer
//	upkeep         removes what has expired, and finishes membership changes
//
// room.go decides whose writes a disk takes while it fills up, by the counts of writers.go.
// findings.go lists the detectors behind Replica.Health.
//
// # Applying the log
//
// One store transaction applies many records, and stores their offsets too. Its effects become visible in memory
// only after the commit.
//
// A shard must not be staged after its transaction was decided. So [Stager.Stage] and the applier both hold the
// transaction's latch. Only transactions that expire are decided without the latch, and upkeep removes what is left
// of them within a second.
//
// # After an unclean close
//
// The store gets a new id, because it may have lost what it acknowledged. New verifies the metadata, and the scrubber
// then checks every shard. See docs/design/protocol-recovery.md.
package replica
