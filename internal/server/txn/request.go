package txn

import (
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/server/peer"
)

// Request is a write that this node coordinates.
type Request struct {
	request.Write
	Proof peer.Proof
	Sent  *sync.WaitGroup // after Run, it counts the stages that still take room on links

	withdraw func() // nil unless a group waits for it
}

// Result of a transaction that committed, or that repeats an earlier one.
type Result struct {
	Tx       dsv.TxID      // of this attempt
	Status   meta.TxStatus // its DuplicateOf is the earlier transaction with this idempotency key
	Position dsv.Position
}
