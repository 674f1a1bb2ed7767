// Package store defines an ordered map of bytes to bytes with serializable transactions, and helpers that work
// on any implementation. Package badger implements it on a local disk and in memory, and package sealed on a database.
// Package storetest has the tests that every implementation passes.
//
// Only one transaction can write at a time, so there are no conflicts. The next one begins as soon as the
// writes are visible. Only then does Commit wait for the disk, so that many commits share one sync.
// A transaction can therefore see rows that are not durable yet. Two rules follow:
//
//   - Commit waits for the disk even if the transaction only read.
//   - After a failed write or sync, no transaction begins or commits.
package store
