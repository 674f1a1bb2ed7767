package txn

import (
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Request is a write for which this node is the gateway.
type Request struct {
	request.Write
	Proof    peer.Proof
	InFlight *sync.WaitGroup // after Run, counts the PREPAREs that still take up room on connections

	// OnJoin, if set, is called when an attempt has joined a group. Writes that join later come after it in the log,
	// unless something fails. It must not block.
	OnJoin func(dsv.TxID)

	// withdraw is set while a group waits for the request, because it was announced.
	withdraw func()
}

// Result is the outcome of a transaction that has committed, or whose idempotency key an earlier one has. For any other
// rejection, Run returns an error.
type Result struct {
	Tx       dsv.TxID      // of this attempt
	Status   meta.TxStatus // its DuplicateOf is the earlier transaction with this idempotency key
	Position dsv.Position
}
