package meta

import "github.com/dsvault/dsv/internal/store"

// InOrder wraps tx for a caller that gets many rows of each kind and partition in key order: see
// store.ReadAhead. It applies to the rows of this package, and to those that begin with one of also.
func InOrder(tx store.Txn, also ...string) store.Txn {
	return store.ReadAhead(tx, prefixLen, append([]string{"m"}, also...)...)
}
