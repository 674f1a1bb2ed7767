package replica

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/proof"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
)

// CurrentStore reports whether id is the current store id of a node, as far as this node
// has applied the partition. Only then do acknowledgements and answers of that store count.
func (r *Replica) CurrentStore(p dsv.Partition, n dsv.NodeID, id dsv.StoreID) bool {
	s, joined := (*r.part(p).stores.Load())[n]
	return joined && !s.Ended && s.ID == id
}

// StoreOf returns the current store of a node, as far as this node has applied the
// partition. Its ID is zero if the node has none.
func (r *Replica) StoreOf(p dsv.Partition, n dsv.NodeID) meta.Store {
	return (*r.part(p).stores.Load())[n]
}

// OwnStores returns the stores for which a caller's statement counts here: this one, and the one before it in the
// same directory, until beforeFor after the JOIN. Whoever has held this node, or its place, has statements for earlier ones.
func (r *Replica) OwnStores(p dsv.Partition) []dsv.StoreID {
	own := []dsv.StoreID{r.keys.ID}
	if before := r.part(p).before.Load(); before != nil {
		own = append(own, *before)
	}
	return own
}

// wasOwn reports whether a store is an earlier one of this directory.
func (r *Replica) wasOwn(id dsv.StoreID) bool {
	return slices.ContainsFunc(r.former, func(s proof.Store) bool { return s.ID == id })
}

// beforeFor is how long other nodes may take to read this store's JOIN.
const beforeFor = 10 * time.Second

// loadStores reads the stores in force in a partition into memory. A coordinator checks
// acknowledgements with them, to append no COMMIT that would be rejected.
func (r *Replica) loadStores(tx store.Txn, p dsv.Partition) error {
	stores, err := meta.Stores(tx, p)
	if err != nil {
		return err
	}
	pt, own := r.part(p), stores[r.cfg.Node].ID
	if r.wasOwn(own) && !r.tookState {
		pt.before.Store(&own)
	} else if pt.before.Load() != nil {
		time.AfterFunc(beforeFor, func() { pt.before.Store(nil) })
	}
	pt.stores.Store(&stores)
	return nil
}

// Hello signs binding with the key of this store, and with those of earlier ones, and tells the revision of the settings.
func (r *Replica) Hello(binding []byte) *wire.Hello {
	return &wire.Hello{Settings: r.Tokens().Revision(), Stores: lists.Map(append([]proof.Store{r.keys}, r.former...), func(s proof.Store) *wire.StoreProof {
		return &wire.StoreProof{StoreId: s.ID[:], Signature: proof.Sign(s.Sign, proof.Hello, r.cfg.ClusterID, binding)}
	})}
}

// Admit returns an error unless all proofs of a node are genuine, and one of them is for a store
// that is in force as far as this node has read the log.
func (r *Replica) Admit(node dsv.NodeID, binding []byte, proofs []*wire.StoreProof) error {
	inForce := func(p *wire.StoreProof) bool {
		var id dsv.StoreID
		return copy(id[:], p.GetStoreId()) == len(id) && slices.ContainsFunc(r.parts, func(p *part) bool {
			conf := p.conf.Load() // a partition that has stopped does not learn of a new key
			return r.CurrentStore(p.id, node, id) && (conf == nil || bytes.Equal(conf.KeyOf(node), r.Config().KeyOf(node)))
		})
	}
	forged := func(p *wire.StoreProof) bool {
		own := len(p.GetStoreId()) == len(r.keys.ID) && (dsv.StoreID(p.GetStoreId()) == r.keys.ID || r.wasOwn(dsv.StoreID(p.GetStoreId()))) // sent back from this node's hello
		return own || !proof.Verify(p.GetStoreId(), p.GetSignature(), proof.Hello, r.cfg.ClusterID, binding)
	}
	if !slices.ContainsFunc(proofs, inForce) { // first: the pool asks again a hundred times a second while it is denied
		return dsv.E(dsv.KindDenied, dsv.CodeDenied, fmt.Sprintf("%s does not prove to have the store of %s, as far as %s has read the log", node, node, r.cfg.Node))
	} else if slices.ContainsFunc(proofs, forged) {
		return dsv.Invalid("hello", fmt.Sprintf("does not prove to have the store of %s: a signature is false", node))
	}
	return nil
}
