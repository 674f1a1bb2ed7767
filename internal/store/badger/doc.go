// Package badger implements store.Backend on Badger. Open uses a directory, and OpenMemory uses memory.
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
package badger
