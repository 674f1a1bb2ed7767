// Package sealed implements store.Backend on a database that is not trusted with contents.
//
// # The rows of a namespace
//
//	head          who has the namespace, and the number of the newest commit; JSON
//	file/NAME     a copy of a small file that a node needs before it has its key; see Store.SetFiles
//	row/ID/KEY    a row of the store, whose value is sealed. ID follows from the encryption key
//
// So the rows under an earlier encryption key stay untouched until Store.DropOtherKeys.
//
// # The head
//
// Open claims the namespace by writing the head. Every snapshot reads the head, and every commit replaces it on the
// condition that it is unchanged. A later claim in it gives ErrFenced, and an earlier state gives ErrRolledBack.
// Both end the store. Close writes the head into a local note, and the next Open is whole only if the two agree.
//
// # Commits
//
// A transaction collects its writes in memory. Its commit joins a queue and admits the next writer, who sees the
// queued rows. One goroutine writes all that is queued in one transaction of the database. Readers see only what the
// database has. CommitNoSync waits like Commit, since a lost commit could not be told from a rollback.
//
// # While the database is away
//
// Readers get store.ErrAway. Writers wait, as for a disk that hangs. A commit whose answer was lost is looked up in
// the head, and is sent again if it is not there.
package sealed
