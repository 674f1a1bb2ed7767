// Package audit is one node's part of the audit log. In this package and those below it, a record is always an audit record.
//
// Reading a value takes the shards of k holders, and each holder calls [Log.Record] before it gives out a shard. So
// fewer than k nodes cannot hide a read, and one node that cannot record blocks nobody. The gateway adds what only it
// knows, through the [Recorder] of each request.
//
// An [Entry] is folded with its repetitions (fold.go, journal.go), charged to its caller's budget (budget.go),
// and appended to the node's hash chain (writer.go, package chain), in one write with those of other requests
// (group.go, batch.go). [Log.Serve] answers the queries of package query, which joins the records of all nodes.
// Each node keeps signed heads of the other nodes' chains (witness.go).
//
// So that records survive the loss of a disk, each node sends its chain to another member (sender.go), which keeps a
// copy (copies.go). A node's inventory (inventory.go) lists the chains that it has, and its backups take them all
// (archive.go).
package audit
