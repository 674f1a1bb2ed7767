// Package rescue gives copies of what a node has applied: for a log that is made anew, and for
// backups. Both sides of the conversation are here.
//
// Nothing that one node sends is trusted: a CONFIG of the operator names the SHA-256 of each state. See
// docs/PROTOCOL.md, "A log made anew". The new topics are a generation of the log: "<cluster>.log.1" after "<cluster>.log".
package recovery
