package meta

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
)

// CodeDuplicate rejects a transaction whose idempotency key already has an outcome for the same request.
// TxStatus.DuplicateOf names the transaction with that outcome.
const CodeDuplicate dsv.Code = "duplicate"

// CodeOvertaken rejects a DESTROY that would destroy a version which its gateway did not know of. Otherwise brokers
// could delay any DESTROY until after later writes. The rejection is not the request's outcome: the gateway retries,
// and it is not stored under the idempotency key.
const CodeOvertaken dsv.Code = "overtaken"

// preimageSize is the length of Commit.Preimage in bytes.
const preimageSize = 32

// Commit is a decoded COMMIT. Acknowledgements with an invalid signature are left out.
type Commit struct {
	*Prepare
	preimage []byte
	acks     []*metapb.Ack // by rank
}

// Root is the signed root of a Merkle tree of the PREPAREs that a store acknowledges.
type Root struct {
	Store     dsv.StoreID
	Size      uint32
	Hash      [32]byte
	Signature [ed25519.SignatureSize]byte
}

// Signed reports whether the store's signature is valid.
func (r Root) Signed(cluster string) bool {
	return proof.Verify(r.Store[:], r.Signature[:], proof.Prepare, cluster, binary.BigEndian.AppendUint64(nil, uint64(r.Size)), r.Hash[:])
}

// Acknowledge returns a store's acknowledgements of PREPAREs, which are given by their SHA-256. One signature covers
// them all. The gateway fills in the ranks.
func Acknowledge(cluster string, s proof.Store, prepares ...[32]byte) []*metapb.Ack {
	size := uint32(len(prepares))
	root, paths := proof.Tree(prepares)
	signature := proof.Sign(s.Sign, proof.Prepare, cluster, binary.BigEndian.AppendUint64(nil, uint64(size)), root[:])
	return AcksOf(s.ID[:], signature, paths)
}

// AcksOf returns an acknowledgement for each leaf of a signed tree.
func AcksOf(storeID, signature []byte, paths [][]byte) []*metapb.Ack {
	out := make([]*metapb.Ack, len(paths))
	for i := range out {
		out[i] = &metapb.Ack{StoreId: storeID, Index: uint32(i), Size: uint32(len(paths)), Path: paths[i], Signature: signature}
	}
	return out
}

// RootOf returns the root that an acknowledgement of a PREPARE leads to, false if it is
// malformed.
func RootOf(a *metapb.Ack, prepare [32]byte) (r Root, ok bool) {
	return (&rootFinder{prepare: prepare}).rootOf(a)
}

// rootFinder finds the roots for the acknowledgements of one PREPARE. The holders of a group usually sign the same tree,
// so it hashes a path only if it differs from the one before.
type rootFinder struct {
	prepare [32]byte
	last    *metapb.Ack // whose path has led to hash; nil at first
	hash    [32]byte
	valid   bool
}

func (f *rootFinder) rootOf(a *metapb.Ack) (r Root, ok bool) {
	if len(a.GetStoreId()) != len(r.Store) || len(a.GetSignature()) != len(r.Signature) {
		return r, false
	}
	r.Size, r.Store, r.Signature = a.GetSize(), dsv.StoreID(a.GetStoreId()), [ed25519.SignatureSize]byte(a.GetSignature())
	if f.last == nil || !sameLeaf(a, f.last) {
		f.last = a
		f.hash, f.valid = proof.RootOf(f.prepare, a.GetIndex(), a.GetSize(), a.GetPath())
	}
	r.Hash = f.hash
	return r, f.valid
}

func sameLeaf(a, b *metapb.Ack) bool {
	return a.GetSize() == b.GetSize() && a.GetIndex() == b.GetIndex() && bytes.Equal(a.GetPath(), b.GetPath())
}

// DecodeCommit decodes and verifies a COMMIT. signed must be Root.Signed, or a cache of it, which helps because many
// acknowledgements share one root. It is called at most n times, once for each rank.
// read must be DecodePrepare, or a cache of it.
func DecodeCommit(c *metapb.Commit, n int, signed func(Root) bool, read func([]byte) *Prepare) *Commit {
	out := &Commit{Prepare: read(c.GetPrepare()), preimage: c.GetPreimage()}
	for i, a := range c.GetAcks() {
		if i > 0 && a.GetHolder() <= c.GetAcks()[i-1].GetHolder() || a.GetHolder() >= maxMembers {
			out.Prepare = new(*out.Prepare) // The cache shares the original.
			out.void = cmp.Or(out.void, VoidMalformed)
			break
		}
	}
	if out.void != "" {
		return out
	}
	roots := rootFinder{prepare: out.Digest}
	out.acks = lists.FilterMap(c.GetAcks(), func(a *metapb.Ack) (*metapb.Ack, bool) {
		root, ok := roots.rootOf(a)
		return a, int(a.GetHolder()) < n && ok && signed(root)
	})
	return out
}

// transaction is a transaction that is about to be decided.
type transaction struct {
	*Prepare
	config *Config  // the active one
	acked  []uint32 // ranks whose acknowledgements count
}

// commit applies a COMMIT. It is void, or commits or rejects the transaction.
func (m *machine) commit(conf *Config, c *Commit) error {
	t, reason, err := m.admit(conf, c)
	if err != nil {
		return err
	}
	if reason != "" {
		return m.void(reason)
	}
	outcome := &metapb.TxRow{}
	states, err := m.decide(t, outcome)
	if err != nil {
		return err
	}
	return m.finish(t, outcome, states)
}

// decide commits or rejects a transaction, and writes the outcome to out.
func (m *machine) decide(t *transaction, outcome *metapb.TxRow) ([]*opState, error) {
	if done, err := m.rejectIfDuplicate(t, outcome); err != nil || done {
		return nil, err
	}
	switch t.Msg.GetOps()[0].GetKind() {
	case metapb.OpKind_SET_LIMITS:
		return m.setLimits(t, outcome)
	case metapb.OpKind_SET_MOUNT:
		return m.setMount(t, outcome)
	}
	states, code, failed, err := m.preconditions(t)
	if err != nil || code != "" {
		reject(outcome, code, failed)
		return nil, err
	}
	return states, m.change(t, states, outcome)
}

// admit returns the transaction of a COMMIT, or the reason why the COMMIT is void. E and the epoch only rise, so a
// transaction that is too late for either can never commit. One with too few acknowledgements can still commit, in a
// later COMMIT that has more.
func (m *machine) admit(conf *Config, c *Commit) (_ *transaction, void string, err error) {
	switch void = c.Void(*conf); {
	case void != "":
		return nil, void, nil
	case c.Tx.Partition != m.p:
		return nil, VoidPartition, nil
	case len(c.preimage) != preimageSize || dsv.TxIDOf(m.p, c.Tx.T0, dsv.NodeID(c.Msg.GetGateway()), c.preimage) != c.Tx:
		// Holders have the PREPARE but not the preimage, so none can commit a write that was answered with 503 (I8).
		return nil, VoidPreimage, nil
	case c.Msg.GetEpoch() != conf.Epoch, conf.Level.Has(format.NoEarlyCommit) && m.in.Offset/dsv.LogPlaces > int64(conf.Generation): // or it precedes the CONFIG of a rebuilt log
		return nil, VoidEpoch, nil
	case m.head.GetEUs() > c.Tx.T0+MaxSkew:
		return nil, VoidLate, nil
	}
	// A transaction is decided once, however many copies of its COMMIT the log has (I2).
	if old, err := store.Value(m.tx, txKey(c.Tx)); err != nil || old != nil {
		return nil, VoidSeen, err
	}
	// The gateway is not trusted to have counted: w holders must have signed that they have the shards on disk (I4).
	t := &transaction{Prepare: c.Prepare, config: conf}
	t.acked, err = m.countAcks(conf.Holders[m.p], c.acks)
	if len(t.acked) < conf.Q.W {
		return nil, VoidAcks, err
	}
	return t, "", err
}

func reject(out *metapb.TxRow, code dsv.Code, failed int) {
	out.State, out.Code, out.FailedOp = metapb.TxState_REJECTED, string(code), uint32(failed)
}

// rejectIfDuplicate reports whether the transaction's idempotency key already has an outcome. If so, it writes the
// rejection to out.
func (m *machine) rejectIfDuplicate(t *transaction, out *metapb.TxRow) (bool, error) {
	p := t.Msg
	if p.GetIdempotencyKey() == "" {
		return false, nil
	}
	first, row, err := lookupOutcome(m.tx, m.p, m.head.GetEUs(), p.GetNamespace(), p.GetCaller(), p.GetIdempotencyKey())
	if err != nil || row == nil {
		return false, err
	}
	reject(out, CodeDuplicate, 0)
	if !slices.EqualFunc(row.GetShapes(), shapesOf(p.GetOps()), sameShape) {
		out.Code = string(dsv.CodeIdempotencyReuse)
	}
	out.DuplicateOf = first.Bytes()
	return true, nil
}

// shapesOf returns what the caller requested, so that a repeated request can be compared with it. Only a KEEP or RENEW has
// RequestedKind: see validShape.
func shapesOf(ops []*metapb.Op) []*metapb.OpShape {
	return lists.Map(ops, func(op *metapb.Op) *metapb.OpShape {
		return &metapb.OpShape{
			Key: op.GetKey(), Kind: cmp.Or(op.GetRequestedKind(), op.GetKind()), IfVersion: op.IfVersion, All: op.GetAll(), Versions: op.GetVersions(),
			Options: OptionsSum(op.GetOptions()),
		}
	})
}

func sameShape(a, b *metapb.OpShape) bool { return proto.Equal(a, b) }

// countAcks returns the ranks of the holders that have acknowledged with their active store. A retired store has no id,
// and so matches nothing: DecodeCommit drops acknowledgements without an id.
func (m *machine) countAcks(holders []dsv.NodeID, acks []*metapb.Ack) ([]uint32, error) {
	if m.stores == nil {
		row, _, err := get[metapb.StoresRow](m.tx, storesKey(m.p))
		if err != nil {
			return nil, err
		}
		m.stores = row
	}
	out := make([]uint32, 0, len(holders))
	for _, a := range acks {
		r := a.GetHolder()
		if int(r) >= len(holders) {
			continue
		}
		if i, ok := findStore(m.stores, string(holders[r])); ok && bytes.Equal(m.stores.Stores[i].GetStoreId(), a.GetStoreId()) {
			out = append(out, r)
		}
	}
	return out, nil
}

// Decision is the outcome of a transaction, with all that a holder needs to keep or
// remove its shards.
type Decision struct {
	*Prepare
	Status TxStatus // committed or rejected
	Ops    []DecidedOp
	Config *Config // the active one
}

// DecidedOp is one operation of a decided transaction.
type DecidedOp struct {
	Path             dsv.Path
	Kind             metapb.OpKind
	Version          uint64 // committed: the version assigned or affected; else 0
	ShareSet         dsv.ShareSet
	DestroyedSets    []dsv.ShareSet // of the versions that were destroyed by name
	RangeDestroyed   bool           // all versions above DestroyedAfter up to DestroyedThrough were destroyed; DestroyedSets is empty then
	DestroyedAfter   uint64
	DestroyedThrough uint64
	HasTrimmed       bool   // max_versions has destroyed a version of the secret, now or earlier
	MovedOffset      int64  // of the last purge that has moved the secret, now or earlier; 0 if none has
	PurgedTo         uint64 // the last version that an earlier purge has removed
	Attaches         bool   // it has written labels that attach the secret to another, as a rotation record
}

// finish stores the outcome of the transaction, also under its idempotency key, and reports the decision in m.eff.
func (m *machine) finish(t *transaction, outcome *metapb.TxRow, states []*opState) (err error) {
	p, key := t.Msg, txKey(t.Tx)
	outcome.DecidedOffset = m.in.Offset
	outcome.Namespace, outcome.Caller = p.GetNamespace(), p.GetCaller()
	if p.GetIdempotencyKey() != "" && len(outcome.GetDuplicateOf()) == 0 && outcome.GetCode() != string(CodeOvertaken) { // a rejection is stored too, since an earlier attempt may still be in flight
		outcome.IdempotencyKey, outcome.Shapes = p.GetIdempotencyKey(), shapesOf(p.GetOps())
		if err := m.putIdempotencyKey(t.Tx, outcome); err != nil {
			return err
		}
	}
	if err := m.put(key, nil, outcome); err != nil {
		return err
	}
	d := &Decision{Prepare: t.Prepare, Config: t.config, Ops: make([]DecidedOp, len(t.Keys))}
	if d.Status, err = statusOf(key, outcome); err != nil {
		return err
	}
	for i, op := range p.GetOps() {
		o := &d.Ops[i]
		o.Path, o.Kind = t.Path(i), op.GetKind()
		o.ShareSet = dsv.ShareSet{Tx: t.Tx, Op: uint16(i)}
		if d.Status.State == TxCommitted {
			o.Version, o.DestroyedSets, o.DestroyedAfter = outcome.GetResults()[i].GetVersion(), states[i].destroyedSets, states[i].destroyedAfter
			o.DestroyedThrough = states[i].destroyedThrough
			o.RangeDestroyed = o.DestroyedThrough > 0
			o.HasTrimmed = states[i].secret.row.GetTrimmedTo() > 0
			o.MovedOffset = states[i].secret.row.GetMovedOffset()
			o.Attaches = states[i].attaches()
			o.PurgedTo = outcome.GetResults()[i].GetPurgedTo()
		}
	}
	m.eff.Decided = d
	return nil
}

// putIdempotencyKey stores the txid under its idempotency key. An existing row can only belong to a forgotten
// transaction, and is replaced.
func (m *machine) putIdempotencyKey(id dsv.TxID, out *metapb.TxRow) error {
	key := idemKey(m.p, out.GetNamespace(), out.GetCaller(), out.GetIdempotencyKey())
	old, err := store.Value(m.tx, key)
	if err != nil {
		return err
	}
	return m.putRaw(key, old, id.Bytes())
}
