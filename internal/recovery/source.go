package recovery

import (
	"context"
	"crypto/ed25519"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// Source is what a node answers the recovery protocol from, once its store is open.
type Source struct {
	Store      store.Store
	ClusterID  string
	Partitions int
	Backup     Backup
	Audit      *audit.Log // may be nil
	// Backups is a semaphore that bounds the backups under way, since each keeps a transaction of the store open.
	Backups chan struct{}
	// Stored is called for each backup that its client has stored. It may be nil.
	Stored func(Header)
	// Advise answers Client.Advise. inSync says whether the node has all its shards. It may be nil.
	Advise func(place Place, inSync bool) Advice
	// JobKeyFile is the path of the file of that name. It is read for each request, so a change needs no restart.
	JobKeyFile string

	Host Host
	// Replica is nil while the node has a store, but no replica.
	Replica Replica
}

// Host is the node whose store a Source reads.
type Host interface {
	// Follows returns the value of Report.Follows.
	Follows() bool
	// NextLog answers Client.NextLog.
	NextLog(generation int) (Report, error)
}

// Replica is what a Source needs of a node that has a replica. Methods without a comment are those of the parts
// of replica.Replica.
type Replica interface {
	Config() meta.Config
	StopOf(dsv.Partition) state.Stop
	Current() bool
	Fresh(spare bool) bool
	VerifyBackup(id string, signed func(key []byte) bool) error
	Append(dsv.Partition, *metapb.Record, func(int64, error)) error
	Leave(generation int)

	// InSync reports whether the node has all its shards.
	InSync() bool
	// CanApply returns why the node would not read the log to its end now, or nil.
	CanApply() error
	// MissingKeepers returns the value of Report.MissingKeepers. A node without a replica need not restart.
	MissingKeepers() int
}

// Rows calls each with every chunk of a partition's Snapshot, Tail or Shards. All chunks are from one transaction.
func (s *Source) Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.Chunk) error) error {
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
