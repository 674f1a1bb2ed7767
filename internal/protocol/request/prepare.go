package request

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
)

// Basis is the part of a PREPARE that comes from a node's state, not from the request. Each holder checks it against
// its own state.
type Basis struct {
	Inherited *metapb.Limits
	// Known has the last version that each destroy or purge would remove, by the index of the operation. Holders need
	// not have later ones.
	Known map[int]uint64
}

// ReadBasis reads the basis of w from the store. It uses only the kinds, keys and versions of the operations.
func (w *Write) ReadBasis(tx store.Txn, conf *meta.Config) (b Basis, err error) {
	b.Known = map[int]uint64{}
	for i, op := range w.Ops {
		if !meta.Destroys(op.Kind) {
			continue
		}
		secret, _, err := meta.LookupSecret(tx, meta.PartitionOf(w.NS, conf.Partitions), w.Path(i))
		if err != nil {
			return b, err
		}
		b.Known[i] = secret.GetLastVersion()
		if len(op.Versions) > 0 {
			b.Known[i] = secret.GetPurgedTo() + min(meta.LastPublicNumber(secret), slices.Max(op.Versions))
		}
	}
	b.Inherited, err = meta.InheritedLimits(tx, conf.Partitions, w.NS)
	return b, err
}

// Seal encrypts every value and splits it into shards. It returns the encoded PREPARE, which has only the digests of
// the shards, and the shards by operation and rank. The caller wipes those, also after an error.
func (w *Write) Seal(conf *meta.Config, tx dsv.TxID, gateway dsv.NodeID, basis Basis) (prepare []byte, shards [][][]byte, err error) {
	p := &metapb.Prepare{
		Txid:           tx.Bytes(),
		Gateway:        string(gateway),
		Namespace:      w.NS.String(),
		RequestedAtUs:  w.RequestedAt.UnixMicro(),
		Caller:         w.Caller,
		CallerName:     w.CallerName,
		RequestId:      w.RequestID,
		IdempotencyKey: w.IdempotencyKey,
		Epoch:          conf.Epoch,
		Checks:         w.Checks,
	}
	shards = make([][][]byte, len(w.Ops))
	for i, o := range w.Ops {
		op := &metapb.Op{
			Key:           o.Key.String(),
			Kind:          o.Kind,
			IfVersion:     o.IfVersion,
			All:           o.All,
			Versions:      o.Versions,
			KeptVersion:   o.Version,
			RequestedKind: o.RequestedKind,
			Options:       o.Options,
		}
		if o.Kind == metapb.OpKind_RENEW || o.InheritsDates {
			op.InheritsDates = trueOrNil(o.InheritsDates)
			op.KeepsDue = trueOrNil(o.DueIsDefault)
			op.DropsExpiry = trueOrNil(o.NoExpiry)
		}
		if meta.Destroys(o.Kind) {
			op.KnownVersion = new(basis.Known[i])
		}
		if meta.HasShards(o.Kind) {
			b := shard.Binding{ClusterID: conf.ClusterID, Path: w.Path(i), Set: dsv.ShareSet{Tx: tx, Op: uint16(i)}}
			s, err := shard.SealWith(shard.FastestHash(conf.Q, o.Value.Len()), conf.Q, b, o.Value)
			if err != nil {
				return nil, shards, err
			}
			shards[i], op.Digests, op.PaddedSize = s.Shards, s.Digests, uint32(s.PaddedSize)
		}
		p.Ops = append(p.Ops, op)
	}
	if slices.ContainsFunc(p.Ops, meta.ObeysLimits) {
		p.Inherited = basis.Inherited
	}
	prepare, err = proto.Marshal(p)
	return prepare, shards, err
}

func trueOrNil(b bool) *bool {
	if !b {
		return nil
	}
	return &b
}
