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

// ErrLevel refuses what older nodes of the cluster might not understand.
var ErrLevel = dsv.Invalid("", "this request needs format level 4, which adds labels, limits, expiry, JSON secrets, imports and long or escaped names: "+
	"upgrade all nodes, then run dsvctl log upgrade")

// errDueLevel is ErrLevel for a due date. Clients recognize it by its field.
var errDueLevel = dsv.Invalid("due", "needs format level 6: upgrade all nodes, then run dsvctl log upgrade")

var errSyncLevel = dsv.Invalid("sync_mark", errDueLevel.Detail)

var errIfUnchangedLevel = dsv.Invalid("if_unchanged_since", errDueLevel.Detail)

var errIfUnchangedAnyLevel = dsv.Invalid("if_unchanged_since", needsLevel7)

const needsLevel7 = "needs format level 7: upgrade all nodes, then run dsvctl log upgrade"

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
		if !op.needsKnownVersion(conf.Level) {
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

func (o Op) needsKnownVersion(level uint32) bool {
	return o.Kind == metapb.OpKind_DESTROY && level >= meta.OvertakenLevel || o.Kind == metapb.OpKind_PURGE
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
		if o.needsKnownVersion(conf.Level) {
			op.KnownVersion = new(basis.Known[i])
		}
		if meta.HasShards(o.Kind) {
			b := shard.Binding{ClusterID: conf.ClusterID, Path: w.Path(i), Set: dsv.ShareSet{Tx: tx, Op: uint16(i)}}
			s, err := shard.SealWith(hashFor(conf, o.Value), conf.Q, b, o.Value)
			if err != nil {
				return nil, shards, err
			}
			shards[i], op.Digests, op.PaddedSize = s.Shards, s.Digests, uint32(s.PaddedSize)
		}
		p.Ops = append(p.Ops, op)
	}
	if conf.Level >= meta.OptionsLevel && slices.ContainsFunc(p.Ops, meta.ObeysLimits) {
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

// hashFor returns the fastest hash for the shards of a value that all nodes understand.
func hashFor(conf *meta.Config, value dsv.Secret) shard.Hash {
	if conf.Level < meta.BLAKE3Level {
		return shard.SHA256
	}
	return shard.FastestHash(conf.Q, value.Len())
}

// CheckLevel refuses a PREPARE that needs a higher format level.
func CheckLevel(p *meta.Prepare, level uint32) error {
	switch {
	case level < meta.IfUnchangedAnyLevel && p.NeedsIfUnchangedAnyLevel():
		return errIfUnchangedAnyLevel
	case level < meta.LockLevel && p.NeedsLockLevel():
		return dsv.Invalid("no_destroy", needsLevel7)
	case level < meta.LimitsSyncLevel && p.NeedsLimitsSyncLevel():
		return dsv.Invalid("sync_mark", needsLevel7)
	case level < meta.ExposureLevel && p.NeedsExposureLevel():
		return dsv.Invalid("import.exposure", needsLevel7)
	case level < meta.DueLevel && p.NeedsDueLevel():
		return errDueLevel
	case level < meta.SyncLevel && p.NeedsSyncLevel():
		return errSyncLevel
	case level < meta.IfUnchangedLevel && p.NeedsIfUnchangedLevel():
		return errIfUnchangedLevel
	case level < meta.OptionsLevel && p.NeedsOptionsLevel():
		return ErrLevel
	}
	return nil
}
