// Package rebuild creates a new log from what the nodes have applied. `dsvctl log rebuild` needs that after Kafka has
// lost data, `dsvctl log move` to change brokers, and `dsvctl restore` for the first log of nodes that start from
// backups.
//
// Start with run in phases.go. Most of the other code chooses the snapshot with which each partition of the new log
// begins. Any node may lie, so a snapshot counts only if k holders prove it or the operator trusts its node, and the
// operator is told what each choice loses.
package rebuild
