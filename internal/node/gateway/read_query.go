package gateway

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// query is what a read asks of one secret, or of a namespace.
type query struct {
	path    dsv.Path // without a key for a namespace
	session *Session
	verb    auth.Verb
	// lookup finds the answer in a snapshot of this node's state. A read may call it more than once.
	lookup func(store.Txn) (match, error)
	// fresh says that this node's state is recent enough. Otherwise the holders must confirm it.
	fresh bool

	// needValue asks for the value of the match, and not only for its metadata.
	needValue bool
	// compare is set if that value is only compared with another, and not returned to the caller.
	compare *comparison
	// inBatch says that the read is one of many in a request, which has paid for their memory.
	inBatch bool

	// A strict read waits for the staged writes that could change its answer. These fields narrow which those are.

	// version, if positive, says that the answer depends only on the version with this public number, and on labels.
	version uint64
	// mounts says that the query is about the mounts that begin with the namespace, and not about its secrets.
	mounts bool
	// ignoreStaged says that the answer may lack any write whose decision no holder that answers has applied.
	ignoreStaged bool
}

// comparison describes the read of a value that is compared with the one that a caller writes.
type comparison struct {
	// size, if positive, is the padded size of the caller's value. A value of another size differs, and is not read.
	size int
	// needsNewest, if it is set, reports whether the comparison must wait for pending writes.
	needsNewest func() bool
}

// wantsValue reports whether the query wants the value of a version.
func (q *query) wantsValue(v *meta.Version) bool {
	return q.needValue && (!q.hasOwnValue() || v.PaddedSize == q.compare.size)
}

// hasOwnValue reports whether the query reads only a value of the size that the request has brought.
func (q *query) hasOwnValue() bool { return q.compare != nil && q.compare.size > 0 }

// access returns the minimum access that the caller of a query needs.
func (q *query) access() Access {
	if q.mounts {
		return InMount(q.path.NS)
	}
	if q.path.Key.IsZero() {
		return AnyOnNamespace(q.verb, q.path.NS)
	}
	return OnSecret(q.verb, q.path)
}

// lookupNothing is the lookup of a query that only wants this node's state to be confirmed.
func lookupNothing(store.Txn) (match, error) { return match{}, nil }

// match is what a lookup finds. Its err (404 or 410) is a valid result too, and needs confirmation like any other.
type match struct {
	version meta.Version
	labels  dsv.Labels // only withLabels finds them
	err     error
}

// shareSet names the shards that the value is combined from. It is zero if there is no value.
func (m match) shareSet() dsv.ShareSet {
	if m.err != nil || m.version.Destroyed {
		return dsv.ShareSet{}
	}
	return m.version.ShareSet
}

// result is the outcome of a read.
type result struct {
	version  meta.Version
	labels   dsv.Labels
	value    dsv.Secret
	states   map[int]state.ShardState // what the holders reported of their shards, by rank
	position dsv.Position
	lost     bool // the read has failed, although as many holders have answered as a write needs
	unsettled
}
