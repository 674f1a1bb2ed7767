// Package sealed implements store.Backend on a database that is not trusted with contents.
//
// # The rows of a namespace
//
//	head          the owner of the namespace, and the number of the newest commit; JSON
//	file/NAME     a copy of a small file that a node needs before it has its key; see Store.SetFiles
//	row/ID/KEY    a row of the store, whose value is sealed. ID follows from the encryption key
//
// So the rows under an earlier encryption key stay untouched until Store.DropOtherKeys.
//
// # The head
//
// Open claims the namespace by writing the head. Every transaction checks the head, and every commit replaces it on the
// condition that it is unchanged. A later claim in it gives ErrFenced, and an earlier state gives ErrRolledBack. Both
// stop the store. Close writes the head into a local file, the clean mark, and after the next Open the store is intact
// only if the two agree.
//
// # Commits
//
// A transaction collects its writes in memory. Its commit joins a queue and admits the next writer, who sees the queued
// rows. One goroutine writes all that is queued in one transaction of the database. Readers see only what the database
// has. CommitNoSync waits like Commit, since a lost commit could not be distinguished from a rollback.
//
// # Reads
//
// A get reads its row and the head from the newest state of the database, in one request that concurrent readers share.
// If the head shows that a commit has come between, the reader uses its pin: a snapshot that all readers of a revision
// share. Scans and counts open a snapshot of their own while they can. At most maxPins pins are open. A reader who
// needs another waits for a few seconds, and then gets store.ErrUnreachable.
//
// A reader gets no row until a request that began after it has shown a valid head. From then on, recently used rows
// come from memory.
//
// # While the database is unreachable
//
// Readers get store.ErrUnreachable. Writers wait, as for a disk that hangs. A commit whose response was lost is looked
// up in the head, and is sent again if it is not there.
package sealed
