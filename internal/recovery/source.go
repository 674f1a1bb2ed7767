package recovery

import (
	"context"
	"crypto/ed25519"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// Source is what a node answers the recovery protocol from, once its store is open.
type Source struct {
	Store      store.Store
	ClusterID  string
	Partitions int
	Backup     Backup
	// Backups is a semaphore that bounds the backups under way, since each keeps a transaction of the store open.
	Backups chan struct{}

	Follows func() bool                          // see Report.Follows
	NextLog func(generation int) (Report, error) // see Node.NextLog

	// The remaining fields are nil while the node has no replica. Unless noted, see the methods of replica.Replica.
	JudgeAdmin   func(id string, signed func(key []byte) bool) error // VerifyAdmin
	Append       func(dsv.Partition, *metapb.Record, func(int64, error)) error
	Whole        func() bool // the node has all its shards
	Damaged      func(dsv.Partition) bool
	Outvoted     func(dsv.Partition) bool
	Config       func() meta.Config // the newest of any partition
	Current      func() bool
	Fresh        func(spare bool) bool
	Stuck        func() error
	Leave        func(generation int)
	LacksKeepers func() int // see Report.LacksKeepers; a node without a replica need not restart
}

// Rows calls each with every chunk of a partition's State, Tail or Shards. All chunks are from one transaction.
func (s *Source) Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.State) error) error {
	return store.View(ctx, s.Store, func(tx store.Txn) error {
		switch what {
		case Tail:
			return state.EachTailChunk(tx, p, each)
		case Shards:
			return state.EachShardListChunk(tx, p, each)
		}
		sums, err := state.SnapshotSums(tx, p, state.NoPause)
		if err != nil {
			return err
		}
		return state.EachChunk(tx, p, sums, each)
	})
}

// sign signs with the node's member key. A nil Source, whose store is not open yet, returns an empty signature.
func (s *Source) sign(label proof.Label, fields ...[]byte) []byte {
	if s == nil {
		return nil
	}
	key := ed25519.NewKeyFromSeed(s.Backup.Member.Reveal())
	defer clear(key)
	return proof.Sign(key, label, s.ClusterID, fields...)
}
