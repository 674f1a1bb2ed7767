package meta

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"encoding/binary"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
)

// Store describes the active store of a node in a partition.
type Store struct {
	ID     dsv.StoreID
	Number uint64   // of its JOIN: 1 for the node's first store, then one more each time
	Mask   [32]byte // public X25519 key
	// Since is the offset of the change of holders that activated the store's data directory, or 0 for the node's first
	// directory. A store that continues in the directory of its predecessor after a crash is no change of holders,
	// because no other process can have that directory open.
	Since int64
	// Retired means that the node was removed or got a new member key, at the offset Since. ID is zero then.
	Retired bool
}

// NewJoin returns the JOIN that activates a node's store, as the node's number-th store in that partition. member is
// the node's member key.
func NewJoin(cluster string, p dsv.Partition, node dsv.NodeID, number uint64, s proof.Store, member ed25519.PrivateKey) *metapb.Join {
	j := &metapb.Join{Node: string(node), Number: number, StoreId: s.ID[:], MaskKey: s.Mask.PublicKey().Bytes()}
	j.Signature = proof.Sign(s.Sign, proof.Join, cluster, joinFields(p, j)...)
	j.MemberSignature = proof.Sign(member, proof.Join, cluster, joinFields(p, j)...)
	return j
}

// SignContinuation adds the previous store's signature to a JOIN, which states that the new store continues in the same
// data directory.
func SignContinuation(cluster string, p dsv.Partition, j *metapb.Join, before proof.Store) {
	j.FormerSignature = proof.Sign(before.Sign, proof.Join, cluster, joinFields(p, j)...)
}

// joinFields returns the signed fields of a JOIN. They include the partition. Otherwise somebody could copy a JOIN to
// another partition, where its number may still be free, and so replace the store there.
func joinFields(p dsv.Partition, j *metapb.Join) [][]byte {
	return [][]byte{binary.BigEndian.AppendUint16(nil, uint16(p)), []byte(j.GetNode()),
		binary.BigEndian.AppendUint64(nil, j.GetNumber()), j.GetStoreId(), j.GetMaskKey()}
}

// join applies a JOIN. Its number must be one above the last, so a replayed JOIN cannot reactivate a lost store, and
// nobody can exhaust the numbers. Only a JOIN that was lost in a log rebuild can take effect again.
func (m *machine) join(c Config, j *metapb.Join) error {
	if len(j.GetStoreId()) != len(dsv.StoreID{}) || len(j.GetMaskKey()) != len(Store{}.Mask) {
		return m.void(VoidMalformed)
	}
	if c.Level.Has(format.NoZeroStore) && dsv.StoreID(j.GetStoreId()) == (dsv.StoreID{}) { // the zero id stands for no store, and anybody can sign for it
		return m.void(VoidMalformed)
	}
	member := slices.Index(c.Members, dsv.NodeID(j.GetNode()))
	if member < 0 {
		return m.void(VoidMember)
	}
	stores, old, err := get[metapb.StoresRow](m.tx, storesKey(m.p))
	if err != nil {
		return err
	}
	i, ok := findStore(stores, j.GetNode())
	if !ok {
		stores.Stores = slices.Insert(stores.Stores, i, &metapb.StoreEntry{Node: j.GetNode()})
	}
	entry := stores.Stores[i]
	if j.GetNumber() != entry.GetNumber()+1 {
		return m.void(VoidNumber)
	}
	fields, continues := joinFields(m.p, j), len(j.GetFormerSignature()) > 0
	if !proof.Verify(c.MemberKeys[member], j.GetMemberSignature(), proof.Join, c.ClusterID, fields...) ||
		!proof.Verify(j.GetStoreId(), j.GetSignature(), proof.Join, c.ClusterID, fields...) ||
		continues && !proof.Verify(entry.GetStoreId(), j.GetFormerSignature(), proof.Join, c.ClusterID, fields...) {
		return m.void(VoidSignature)
	}
	if entry.GetNumber() > 0 && !continues {
		entry.Since, m.head.HoldersOffset = m.in.Offset, m.in.Offset
	}
	m.eff.Join = &Join{Node: dsv.NodeID(j.GetNode()), StoreID: dsv.StoreID(j.GetStoreId())}
	copy(m.eff.Join.Replaces[:], entry.GetStoreId())
	entry.Number, entry.StoreId, entry.MaskKey, entry.MemberSignature = j.GetNumber(), j.GetStoreId(), j.GetMaskKey(), j.GetMemberSignature()
	m.stores = nil
	return m.put(storesKey(m.p), old, stores)
}

// retireStores retires the stores of members that are removed or get a new key. Their entries stay, without keys, since
// a lagging reader may still accept the responses of such a store. The entry of a removed member that was no holder is
// deleted, because no reader queries that member.
//
// A rebuilt log that gives the members new keys is a restore from backups, and deletes the entries of the old stores.
// Those cannot connect to the new nodes, so they serve no read, and nobody has to wait for them.
func (m *machine) retireStores(before, current Config) error {
	stores, old, err := get[metapb.StoresRow](m.tx, storesKey(m.p))
	if err != nil || old == nil {
		return err
	}
	renewed := func(node dsv.NodeID) bool {
		was, is := slices.Index(before.Members, node), slices.Index(current.Members, node)
		return was >= 0 && is >= 0 && !bytes.Equal(before.MemberKeys[was], current.MemberKeys[is])
	}
	restored := current.Generation > before.Generation && slices.ContainsFunc(current.Members, renewed)
	stores.Stores = slices.DeleteFunc(stores.Stores, func(s *metapb.StoreEntry) bool {
		node := dsv.NodeID(s.GetNode())
		stays := slices.Contains(current.Members, node)
		// The snapshot of a rebuilt log may come from a single node, which may know member keys that were replaced.
		forged := current.Generation > before.Generation && len(s.GetStoreId()) > 0 && !current.signedStore(m.p, s)
		if !stays && slices.Contains(before.Members, node) || renewed(node) || forged {
			s.StoreId, s.MaskKey, s.MemberSignature, s.Since = nil, nil, nil, m.in.Offset
			return restored || !stays && !before.Holds(int(m.p), node)
		}
		return restored && !stays
	})
	m.stores = nil
	return m.put(storesKey(m.p), old, stores)
}

func findStore(row *metapb.StoresRow, node string) (int, bool) {
	return slices.BinarySearchFunc(row.GetStores(), node, func(e *metapb.StoreEntry, n string) int {
		return cmp.Compare(e.GetNode(), n)
	})
}

// Stores returns the newest stores of all nodes that have joined.
func Stores(tx store.Txn, p dsv.Partition) (map[dsv.NodeID]Store, error) {
	row, _, err := get[metapb.StoresRow](tx, storesKey(p))
	if err != nil {
		return nil, err
	}
	out := make(map[dsv.NodeID]Store, len(row.GetStores()))
	for _, e := range row.GetStores() {
		s := Store{Number: e.GetNumber(), Since: e.GetSince(), Retired: len(e.GetStoreId()) == 0}
		if !s.Retired && (copy(s.ID[:], e.GetStoreId()) != len(s.ID) || copy(s.Mask[:], e.GetMaskKey()) != len(s.Mask)) {
			return nil, corrupt(storesKey(p), "not a store")
		}
		out[dsv.NodeID(e.GetNode())] = s
	}
	return out, nil
}

// joined reports whether the member of a store has signed its JOIN, with a key that one of configs names.
func joined(p dsv.Partition, s *metapb.StoreEntry, configs []*metapb.Config, cluster string) bool {
	return slices.ContainsFunc(configs, func(pb *metapb.Config) bool {
		c, err := configOf(pb.GetDocument(), Config{ClusterID: cluster, Epoch: 1})
		return err == nil && c.signedStore(p, s)
	})
}

func (c Config) signedStore(p dsv.Partition, s *metapb.StoreEntry) bool {
	j := &metapb.Join{Node: s.GetNode(), Number: s.GetNumber(), StoreId: s.GetStoreId(), MaskKey: s.GetMaskKey()}
	return c.signedBy(s.GetNode(), s.GetMemberSignature(), proof.Join, joinFields(p, j))
}
