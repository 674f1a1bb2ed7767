// Package gateway carries out the requests that reach a node. Any node can be the gateway of any request. The value of
// a secret is split into shards that n holders store, so the gateway needs other nodes: k holders to read a value, and
// w holders and the Kafka log to write one. Start at [Secrets.Write] (one change), [Secrets.Batch] (many together) and
// [Secrets.Get].
//
// n, k and w are the fields of [dsv.Quorum]. Five nodes use n = 5, k = 3 and w = 4. Since k + w > n, every read meets a
// holder of every acknowledged write. A holder's "rank" is its index among the n, and also the index of its shard.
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
//	EndToEnd  serves end-to-end clients (end_to_end.go)
//
// Every request brings the [Session] of its caller. [Session.Authorize] checks the caller's rights before
// anything is looked up (access.go), and limits.go bounds what one caller may have in progress.
//
// A write becomes a two-phase commit, which package txn runs (write.go). An update first compares its value with the
// current one (update.go), and a purge or destroy looks for a rotation record (remove.go).
//
// A read (read.go) looks the version up in this node's own copy of the metadata, which may be stale. It then asks the
// holders (read_gather.go) for their shards, and for what they know of recent writes. Any k holders overlap with the w
// that have acknowledged a write, so their replies show how far this node must apply the log to be up to date
// (read_confirm.go). A strict read therefore usually appends nothing to the log. Meanwhile a fetch collects k shards
// (read_fetch.go), which are combined into the value (read_shards.go). A read of weaker consistency needs no
// confirmation: it only waits until this node has applied enough of the log (fresh.go).
//
// A batch takes those steps one after the other. One read without a value confirms the state of the namespace, and finds
// all versions in one snapshot (batch_get.go). Then each fetch collects the shards of many of them (batch_values.go).
//
// An end-to-end client trusts no gateway. It runs both protocols itself, and this node serves it as one holder among
// several (end_to_end*.go).
package gateway
