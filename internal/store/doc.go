// Package store is an ordered map of bytes to bytes with serializable transactions, on top
// of Badger. Open one with OpenBadger, or with OpenMemory for tests, and call Store.Begin.
//
// # Transactions
//
// Only one transaction can write at a time, so there are no conflicts. The next one begins
// as soon as the writes are visible. Only then does Commit wait for the disk, so that many
// commits share one sync. A transaction can therefore see rows that are not on the disk yet.
// Two rules follow:
//
//   - Commit waits for the disk even if the transaction only read.
//   - After a failed write or sync nothing begins and nothing commits.
//
// # The directory
//
// It holds Badger's own files and
//
//   - STORE.LOCK, locked (flock) while a store has the directory.
//   - CLEAN, which Close writes last and the next Open removes. It has the number of the
//     newest commit, and tells when it was made, so that a copy of it does not count. If it is
//     missing, the last close was not clean, or the rows were not checked since an earlier one
//     that was not.
//   - BALLAST, Options.Ballast random bytes.
//
// Commits are numbered from 1. The number is Badger's timestamp (managed mode).
//
// # Crashes and damage
//
// After a power cut the newest commits may be missing, but none for which Commit had
// returned (see wal). Open checks all tables. It returns ErrCorrupt for a damaged table or
// MANIFEST, and if there are data but no MANIFEST or KEYREGISTRY.
//
// Badger does not notice two kinds of damage:
//
//   - A damaged write-ahead log is read up to the damage. Newer commits are missing.
//   - If MANIFEST ends early after a crash, newer tables are missing, but not the newest commits.
//
// Whole reports whether they can have happened. A block of a table that is damaged after Open is ErrFailed and ErrCorrupt.
//
// Badger writes through memory maps, so a full disk would kill the process. Options.FreeFloor
// refuses writes before that.
package store
