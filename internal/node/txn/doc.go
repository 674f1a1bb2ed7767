// Package txn runs the gateway's side of a write: a two-phase commit in which the Kafka log takes the decision. Start
// at [Runner.Run], and then read attempt.go and group.go.
//
// In the first phase, the gateway splits each value into shards, and sends every holder a PREPARE with that holder's
// shards. A holder validates the request, stores it durably (it is then "staged"), and returns a signed
// acknowledgement.
//
// In the second phase, once w holders (the write quorum) have acknowledged, the gateway appends a COMMIT to the log.
// That is one log record with the PREPARE and the acknowledgements. Every node applies it and reaches the same
// decision, and the gateway learns the outcome by applying the record like any other node.
//
// So an error before the COMMIT is sent means that nothing took effect, and the gateway asks the holders to abort.
// After that, the outcome is either what the log says or unknown for now (outcome.go). A staged write blocks reads of its
// secrets while the log is down. So unless the log is known to be healthy, the gateway probes it with a BARRIER before
// the first phase (prober.go).
//
// A COMMIT can also be "void": every node ignores it, for example because it came too late, and it decides nothing.
//
// A transaction in this package is a write of the cluster, with a [dsv.TxID]. A store.Txn is something else: a
// transaction of one node's store.
//
// Every attempt at a transaction joins a group, which runs the first phase (prepare.go, tally.go) and appends the COMMIT.
// Transactions that wait at the same gateway share a group, and so their messages and log records (queue.go). Any other
// is a group of one.
package txn
