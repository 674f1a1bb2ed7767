package core

import (
	"crypto/rand"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
)

// NewStore generates the keys of a store.
func NewStore() proof.Store {
	seed := make([]byte, proof.SeedSize)
	_, _ = rand.Read(seed)
	s := proof.NewStore(seed)
	return s
}

// Keys returns the keys of the node's store.
func (n *Node) Keys() (s proof.Store) {
	n.View(func(tx store.Txn) error {
		seeds, err := tx.Get([]byte("ri"))
		if err == nil {
			s = proof.NewStore(seeds[:proof.SeedSize])
		}
		return err
	})
	return s
}

// ReplaceStore appends a JOIN by which another store replaces the node's in partition 0, as if a second process ran as
// this node. It returns that store and the JOIN's offset. change can give the store other keys.
func (c *Cluster) ReplaceStore(n *Node, change ...func(*proof.Store)) (proof.Store, int64) {
	c.T.Helper()
	var last uint64
	for _, m := range c.Nodes {
		if m.Rep != nil {
			m.View(func(tx store.Txn) error {
				stores, err := meta.Stores(tx, 0)
				last = max(last, stores[n.ID].Number)
				return err
			})
		}
	}
	s := NewStore()
	for _, f := range change {
		f(&s)
	}
	join := meta.NewJoin(c.conf.ClusterID, 0, n.ID, last+1, s, c.memberKey(n.ID))
	return s, c.Append(0, &metapb.Record{Body: &metapb.Record_Join{Join: join}})
}

// NewKeys gives all members new keys, as for a cluster that is restored from backups.
func (c *Cluster) NewKeys() [][]byte {
	c.conf.Generation++
	c.conf.MemberKeys = c.memberKeys()
	return c.conf.MemberKeys
}

// Confirm returns the node's confirmation of a snapshot.
func (n *Node) Confirm(p dsv.Partition, offset int64, sum []byte) *metapb.Confirm {
	return meta.NewConfirm(n.c.conf.ClusterID, p, n.ID, offset, sum, n.c.memberKey(n.ID))
}
