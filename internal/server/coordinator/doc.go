// Package coordinator turns requests into transactions and reads. Start at [Coordinator.Write] (one change),
// [Coordinator.Batch] (many together) and [Coordinator.Get]. A [Gateway] puts the Coordinator beside the
// [MountTable], the [AccessAdmin] and the [AuditReader].
//
// Every request brings the [Session] of its caller. [Session.Authorize] checks the caller's rights before
// anything is looked up (access.go), and limits.go bounds what one caller may have in progress.
//
// A write becomes a transaction of package txn (write.go). A read (read.go) has three parts: it gathers
// answers from the holders of the secret (read_gather.go), confirms with them that this node's state is the
// newest (read_confirm.go), and combines their shards into the value (read_shards.go). A read of weaker
// consistency needs no confirmation: it waits until this node has applied enough of the log (fresh.go).
package coordinator
