// Package coordinator turns requests into transactions and reads. Start at [Secrets.Write] (one change),
// [Secrets.Batch] (many together) and [Secrets.Get].
//
// A [Gateway] has these parts, and a caller takes the one that it needs:
//
//	Auth      turns a token into a session (authenticator.go)
//	Secrets   reads, lists and writes secrets (secrets.go)
//	Watches   reports changes (watch.go)
//	History   shows the past of a namespace, and plans rollbacks (history_reader.go)
//	Mounts    keeps the mounts of Vault's clients (mount_table.go)
//	Logins    issues, renews and revokes short-lived tokens (login.go)
//	Access    lists and changes tokens, roles, issuers and bindings (access_admin.go)
//	Audit     queries the audit log (audit_query.go)
//	Cluster   reports the status, and takes commands for this node (cluster.go)
//	EndToEnd  serves end-to-end clients (direct.go)
//
// Every request brings the [Session] of its caller. [Session.Authorize] checks the caller's rights before
// anything is looked up (access.go), and limits.go bounds what one caller may have in progress.
//
// A write becomes a transaction of package txn (write.go). A read (read.go) has three parts: it gathers
// answers from the holders of the secret (read_gather.go), confirms with them that this node's state is the
// newest (read_confirm.go), and combines their shards into the value (read_shards.go). A read of weaker
// consistency needs no confirmation: it waits until this node has applied enough of the log (fresh.go).
package coordinator
