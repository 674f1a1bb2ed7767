package replica

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// maxSeeds is how many ids of one data directory are remembered, the present one included.
	maxSeeds = 4
	// previousIDGrace is how long other nodes may take to read this store's JOIN.
	previousIDGrace = 10 * time.Second
)

// StoreIdentity holds the keys by which other nodes know this store, and verifies theirs.
//
// A store gets new keys, and so a new id, whenever it may have lost what it acknowledged: after an unclean close,
// with a new member key, or after another store of this node has replaced it. It keeps some former keys, to prove
// who it is to nodes that have not read its JOIN yet.
type StoreIdentity struct {
	*env
	partitions *Partitions

	// These do not change after openIdentity.
	member    ed25519.PrivateKey
	keys      proof.Store
	former    []proof.Store // earlier keys of this directory, which may still be current at other nodes
	exclusive []proof.Store // the present keys, and those former ones that no other process can have
	clean     bool          // the store has lost nothing since it last ran
	rekeyed   bool          // the node has another member key than before
	installed bool          // the store has a snapshot from elsewhere, which may give a former id to another node

	// previous has the former store of this directory in each partition, for a short time after this one's JOIN.
	previous []atomic.Pointer[dsv.StoreID]
	replaced []atomic.Bool // by partition: another store has replaced this one
}

// openIdentity reads the keys of the store, or durably gives it new ones.
func openIdentity(e *env, cfg Config, db *Database, partitions *Partitions) (*StoreIdentity, error) {
	id := &StoreIdentity{
		env:        e,
		partitions: partitions,
		member:     ed25519.NewKeyFromSeed(cfg.MemberKey.Reveal()),
		previous:   make([]atomic.Pointer[dsv.StoreID], len(partitions.data)),
		replaced:   make([]atomic.Bool, len(partitions.data)),
	}
	err := db.update(context.Background(), store.ReadWriteReserve, func(tx store.Txn) error {
		return id.open(tx, cfg.LocationID, cfg.Clean)
	})
	return id, err
}

func (id *StoreIdentity) open(tx store.Txn, location string, closedCleanly bool) error {
	seeds, seedsErr := store.Value(tx, state.SeedsKey())
	lastLocation, locationErr := store.Value(tx, state.LocationKey())
	copied, copiedErr := store.Value(tx, state.CopiedSeedsKey())
	unchecked, uncheckedErr := store.Value(tx, state.UncheckedKey())
	if err := errors.Join(seedsErr, locationErr, copiedErr, uncheckedErr, id.compareMemberKey(tx)); err != nil {
		return err
	}
	retired := seeds != nil && len(seeds) == 0
	id.clean = closedCleanly && !retired && unchecked == nil && !id.rekeyed

	if string(lastLocation) != location {
		if !id.clean {
			copied = seeds
		}
		if err := errors.Join(tx.Put(state.LocationKey(), []byte(location)), tx.Put(state.CopiedSeedsKey(), copied)); err != nil {
			return err
		}
	}
	if len(seeds) == 0 || !id.clean {
		var err error
		seeds, err = id.renewSeeds(tx, seeds)
		if err != nil {
			return err
		}
	}
	if !id.clean {
		id.installed = len(unchecked) > 0
		if err := tx.Put(state.UncheckedKey(), unchecked); err != nil {
			return err
		}
	}

	var all []proof.Store
	for seed := range slices.Chunk(seeds, proof.SeedSize) {
		keys := proof.NewStore(seed)
		all = append(all, keys)
		if !bytes.Contains(copied, seed) {
			id.exclusive = append(id.exclusive, keys)
		}
	}
	id.keys, id.former = all[0], all[1:]
	return nil
}

// compareMemberKey finds out whether the operator has given this node another member key. A store that is still
// filling keeps the old key in its row, so that it remembers the change over any number of starts. See
// joiner.mayReplace.
func (id *StoreIdentity) compareMemberKey(tx store.Txn) error {
	own := id.member.Public().(ed25519.PublicKey)
	last, lastErr := store.Value(tx, state.MemberKey())
	filled, filledErr := store.Value(tx, state.FilledKey())
	if err := errors.Join(lastErr, filledErr); err != nil {
		return err
	}
	id.rekeyed = last != nil && !bytes.Equal(last, own)
	if last == nil || id.rekeyed && filled != nil {
		return tx.Put(state.MemberKey(), own)
	}
	return nil
}

// renewSeeds stores and returns a new seed, followed by the old seeds that are current in some partition, and then
// by the newest of the others.
func (id *StoreIdentity) renewSeeds(tx store.Txn, old []byte) ([]byte, error) {
	isCurrent := map[dsv.StoreID]bool{}
	for _, p := range id.partitions.data {
		stores, err := meta.Stores(tx, p.id)
		if err != nil {
			return nil, err
		}
		isCurrent[stores[id.node].ID] = true
	}
	fresh := make([]byte, proof.SeedSize)
	_, _ = rand.Read(fresh)
	var current, others []byte
	for seed := range slices.Chunk(old, proof.SeedSize) {
		if isCurrent[proof.NewStore(seed).ID] {
			current = append(current, seed...)
		} else {
			others = append(others, seed...)
		}
	}
	seeds := slices.Concat(fresh, current, others)
	seeds = seeds[:min(len(seeds), maxSeeds*proof.SeedSize)]
	return seeds, tx.Put(state.SeedsKey(), seeds)
}

// retire forgets the seeds of a store that another one has replaced, and keeps it from joining the partition again.
func (id *StoreIdentity) retire(tx store.Txn, p dsv.Partition) error {
	id.replaced[p].Store(true)
	return tx.Put(state.SeedsKey(), nil)
}

// ID returns the id of this store.
func (id *StoreIdentity) ID() dsv.StoreID { return id.keys.ID }

// OwnStores returns the stores for which a caller's statement counts here: this one, and for a short time after its
// JOIN the previous one of the same directory. Older ones do not count, because an attacker who once controlled this
// node has statements for them.
func (id *StoreIdentity) OwnStores(p dsv.Partition) []dsv.StoreID {
	own := []dsv.StoreID{id.keys.ID}
	if previous := id.previous[p].Load(); previous != nil {
		own = append(own, *previous)
	}
	return own
}

// Joined reports whether this store is the current one of this node in a partition.
func (id *StoreIdentity) Joined(p dsv.Partition) bool {
	return id.partitions.IsActiveStore(p, id.node, id.keys.ID)
}

// recognized reports whether other nodes know this directory in a partition, by its present id or a former one.
func (id *StoreIdentity) recognized(p dsv.Partition) bool {
	return id.Joined(p) || id.isFormer(id.partitions.StoreOf(p, id.node).ID)
}

// isFormer reports whether other is an earlier id of this directory.
func (id *StoreIdentity) isFormer(other dsv.StoreID) bool {
	return slices.ContainsFunc(id.former, func(s proof.Store) bool { return s.ID == other })
}

// isOwn reports whether other is the present or an earlier id of this directory.
func (id *StoreIdentity) isOwn(other dsv.StoreID) bool {
	return other == id.keys.ID || id.isFormer(other)
}

// loadStores reads the active stores of a partition into memory.
func (id *StoreIdentity) loadStores(tx store.Txn, p dsv.Partition) error {
	stores, err := meta.Stores(tx, p)
	if err != nil {
		return err
	}
	previous, own := &id.previous[p], stores[id.node].ID
	if id.isFormer(own) && !id.installed {
		previous.Store(&own)
	} else if previous.Load() != nil {
		time.AfterFunc(previousIDGrace, func() { previous.Store(nil) })
	}
	id.partitions.get(p).stores.Store(&stores)
	return nil
}

// checkMemberKey returns a finding if a CONFIG names another key for this node. Nobody would accept what it signs.
func (id *StoreIdentity) checkMemberKey(c meta.Config) *health.Finding {
	key := c.KeyOf(id.node)
	if key == nil || bytes.Equal(key, id.member.Public().(ed25519.PublicKey)) {
		return nil
	}
	return health.MemberKeyMismatch.Newf("this node's key (keys.member) is not the one that the cluster has for %s. "+
		"Copy the key that dsvctl nodes new-key made here, and restart", id.node)
}

// Hello signs binding with the present and the former keys of this store, and adds the revision of the settings.
func (id *StoreIdentity) Hello(binding []byte) *wire.Hello {
	hello := &wire.Hello{Settings: id.partitions.Tokens().Revision()}
	for _, s := range append([]proof.Store{id.keys}, id.former...) {
		hello.Stores = append(hello.Stores, &wire.StoreProof{
			StoreId:   s.ID[:],
			Signature: proof.Sign(s.Sign, proof.Hello, id.clusterID, binding),
		})
	}
	return hello
}

// Admit returns an error unless all proofs of a node are genuine, and one of them is for its active store, as far
// as this node has read the log.
func (id *StoreIdentity) Admit(node dsv.NodeID, binding []byte, proofs []*wire.StoreProof) error {
	// The cheap test comes first, because the pool asks again a hundred times a second while it is denied.
	current := func(p *wire.StoreProof) bool { return id.isCurrentOf(node, p.GetStoreId()) }
	if !slices.ContainsFunc(proofs, current) {
		return dsv.E(dsv.KindDenied, dsv.CodeDenied,
			fmt.Sprintf("%s did not prove that it has the store of %s, as far as %s has read the log", node, node, id.node))
	}
	for _, p := range proofs {
		claimed := p.GetStoreId()
		reflected := len(claimed) == len(id.keys.ID) && id.isOwn(dsv.StoreID(claimed)) // from this node's own hello
		if reflected || !proof.Verify(claimed, p.GetSignature(), proof.Hello, id.clusterID, binding) {
			return dsv.Invalid("hello", fmt.Sprintf("did not prove that it has the store of %s: a signature is invalid", node))
		}
	}
	return nil
}

// isCurrentOf reports whether claimed is the active store of a node in some partition that has the node's newest
// member key. A partition that has stopped does not learn of a new key.
func (id *StoreIdentity) isCurrentOf(node dsv.NodeID, claimed []byte) bool {
	var storeID dsv.StoreID
	if copy(storeID[:], claimed) < len(storeID) {
		return false
	}
	return slices.ContainsFunc(id.partitions.data, func(p *partitionState) bool {
		conf := p.conf.Load()
		if !id.partitions.IsActiveStore(p.id, node, storeID) {
			return false
		}
		return conf == nil || bytes.Equal(conf.KeyOf(node), id.partitions.Config().KeyOf(node))
	})
}
