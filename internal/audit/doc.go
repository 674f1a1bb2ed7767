// Package audit is one node's part of the audit log.
//
// A value needs the shards of k holders, and each holder calls [Log.Record] before it gives one. So fewer than k nodes
// cannot hide a read, and a node that cannot record stops nobody. The gateway adds what only it knows, through the
// [Trail] of each request.
//
// An [Entry] is folded with its repetitions (fold.go), charged to its caller (budget.go), and appended to the node's
// hash chain (writer.go, package chain). [Log.Answer] serves the questions of package query, which joins the records
// of all nodes. Each node keeps signed heads of the others' chains (witness.go).
//
// So that records outlast a disk, each node sends its chain to another member (sender.go), which keeps a copy
// (copies.go). An inventory (inventory.go) tells who has which chain.
package audit
