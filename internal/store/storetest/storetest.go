// Package storetest has the conformance suite that every implementation of store.Store passes. The tests of
// package drivers run it on real database servers, and add the failures that only those can have.
package storetest

import (
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv/internal/store"
)

// Backend describes an implementation to the suite.
type Backend struct {
	// New returns an empty store, which the suite closes. reopen ends that store, cleanly or not, and returns
	// another on the same data. It is nil if the data do not last.
	New func(t *testing.T) (s store.Store, reopen func() store.Store)
	// MaxKey is the length of the longest key.
	MaxKey int
	// Steps is how many random transactions are compared with a model.
	Steps int
	// InProcess says that the store needs no server, and so can run in a synctest bubble.
	InProcess bool
}

// Run runs the suite.
func (b Backend) Run(t *testing.T) {
	t.Run("RefusedPutChangesNothing", b.testRefusedPutChangesNothing)
	t.Run("NotFoundAndEmpty", b.testNotFoundAndEmpty)
	t.Run("BinarySafe", b.testBinarySafe)
	t.Run("PrefixOrderAndPages", b.testPrefixOrderAndPages)
	t.Run("PagesByBytes", b.testPagesByBytes)
	t.Run("WalkInPagesOfAnySize", b.testWalkInPagesOfAnySize)
	t.Run("Delete", b.testDelete)
	t.Run("Count", b.testCount)
	t.Run("BuffersAreCopied", b.testBuffersAreCopied)
	t.Run("LargestTransactions", func(t *testing.T) {
		if b.InProcess { // On simulated time, no transaction expires because the machine is slow.
			synctest.Test(t, b.testLargestTransactions)
		} else {
			b.testLargestTransactions(t)
		}
	})
	t.Run("LifeOfATransaction", b.testLifeOfATransaction)
	t.Run("NoLostUpdate", b.testNoLostUpdate)
	t.Run("NoWriteSkewOrPhantom", b.testNoWriteSkewOrPhantom)
	t.Run("WaitingForTheTurn", b.testWaitingForTheTurn)
	t.Run("WatchGivesWholeCommits", b.testWatchGivesWholeCommits)
	t.Run("WatchKeepsACopy", b.testWatchKeepsACopy)
	t.Run("WatchOverflows", b.testWatchOverflows)
	t.Run("WatchEnds", b.testWatchEnds)
	t.Run("AgainstModel", b.testAgainstModel)
}

func (b Backend) open(t *testing.T) store.Store {
	s, _ := b.New(t)
	t.Cleanup(func() { Must(t, s.Close()) })
	return s
}
