// Package badger implements store.Backend on Badger. Open uses a directory, and OpenMemory uses memory.
//
// # The directory
//
// It holds Badger's own files and three more:
//
//   - STORE.LOCK is locked (flock) while a store has the directory open.
//   - CLEAN is the clean mark, which Close writes last and the next Open removes. It holds the number of the newest
//     commit, and its own inode and creation time, so that a copy of the file does not count. It is missing if the
//     last close was not clean, or if the rows have not been checked since an earlier unclean one.
//   - BALLAST holds Options.Ballast random bytes.
//
// Commits are numbered from 1. The number is Badger's timestamp (managed mode).
//
// # Limits
//
// One transaction writes at most 15 % of the memtable, which is 3.6 MiB or about 39,000 rows. The largest record of the
// log fills 99 % of that, so raise the memtable before a row of a secret gains a field. Rows of 1 MiB or more are
// refused, because Badger would put them into its value log, where damage reads as an empty value.
//
// # Crashes and damage
//
// After a power cut the newest commits may be missing, but none for which Commit had returned (see wal).
// Open verifies all tables. It returns ErrCorrupt for a damaged table or MANIFEST, and if there are data but
// no MANIFEST or KEYREGISTRY.
//
// Badger does not notice two kinds of damage:
//
//   - A damaged write-ahead log is read up to the damage. Newer commits are missing.
//   - If MANIFEST is truncated after a crash, newer tables are missing, but not the newest commits.
//
// Intact is false if either can have happened. A block that is damaged after Open gives an error that is both ErrFailed
// and ErrCorrupt.
//
// Badger writes through memory maps, so a full disk would kill the process. Options.FreeFloor
// refuses writes before that. The store frees the space of deleted rows by itself: see reclaim.go.
//
// # The patch
//
// Some of these guarantees need third_party/badger.patch. Patched reports whether this build has it, and
// third_party/README.md lists what the release does without it.
package badger
