package meta

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// These are the limits of a PREPARE, in addition to those of the root package. They ensure that the largest COMMIT fits
// one transaction of the store (limits_test.go).
const (
	MaxCaller    = 128  // bytes of a caller's name
	MaxRequestID = 256  // bytes of a request id
	MaxDestroyed = 1000 // versions that one transaction names or skips, and intervals that it imports
	MaxIntervals = 1000 // of one version; it cannot be undeleted again then
	MaxChecks    = 2256 // a .env file names 2,000 secrets to read and 256 to store
	maxAuthor    = 32   // bytes of a caller who is kept as the author of a delete or destroy; a token has 22
	maxShards    = 4096 // operations times n
	digestSize   = 32

	// MaxElements bounds all lists of a PREPARE together, as wire.Few counts them: a version has up to 10 bytes.
	MaxElements = 2*dsv.MaxBatchOps + MaxChecks + maxShards + 10*MaxDestroyed + MaxLabeledOps*dsv.MaxLabels
)

// Prepare is a decoded PREPARE: what a transaction changes if it commits. The gateway, the holders and the state
// machine all decode it from the same bytes, with the same rules.
type Prepare struct {
	Bytes  []byte
	Digest [sha256.Size]byte // of Bytes
	Tx     dsv.TxID
	NS     dsv.Namespace
	Keys   []dsv.Key // of Msg.Ops
	Checks []dsv.Key // of Msg.Checks
	Msg    *metapb.Prepare
	void   string
}

// DecodePrepare decodes a PREPARE. Call Void to learn whether it is valid. The caller must not change b afterwards.
func DecodePrepare(b []byte) *Prepare {
	p := &Prepare{Bytes: b, Msg: new(metapb.Prepare), void: VoidMalformed}
	if !unmarshalKnown(b, p.Msg) {
		return p
	}
	p.Digest = sha256.Sum256(b)
	tx, err := dsv.TxIDFromBytes(p.Msg.GetTxid())
	ns, err2 := dsv.ParseNamespace(p.Msg.GetNamespace())
	if err != nil || err2 != nil || !validTexts(p.Msg) {
		return p
	}
	opsVoid := p.readOps()
	checksVoid := p.readChecks()
	p.Tx, p.NS, p.void = tx, ns, cmp.Or(opsVoid, checksVoid)
	return p
}

// Void returns why no COMMIT of this PREPARE can take effect under c, or "" if one can.
func (p *Prepare) Void(c Config) string {
	switch {
	case p.void != "":
		return p.void
	case !p.movesFit(c.Level):
		return VoidMalformed
	case PartitionOf(p.NS, c.Partitions) != p.Tx.Partition:
		return VoidPartition
	case len(p.Keys)*c.Q.N > maxShards, len(p.Checks) > MaxChecks, len(p.Checks) > 0 && !c.Level.Has(format.Checks):
		return VoidOps
	case !c.Level.Has(format.Options) && p.needsOptions(), !c.Level.Has(format.Due) && p.needsDue():
		return VoidMalformed
	case !c.Level.Has(format.IfUnchanged) && p.needsIfUnchanged(), !c.Level.Has(format.IfUnchangedAny) && p.needsIfUnchangedAny():
		return VoidMalformed
	case !c.Level.Has(format.Locks) && p.needsLock(), !validInherited(p.Msg.GetInherited()):
		return VoidMalformed
	case !c.Level.Has(format.Exposure) && p.needsExposure(), !c.Level.Has(format.LimitsSync) && p.needsLimitsSync():
		return VoidMalformed
	case !c.Level.Has(format.ShareSetCheck) && slices.ContainsFunc(p.Msg.GetChecks(), namesShareSet):
		return VoidMalformed
	case p.needsSync() && (!c.Level.Has(format.Sync) || len(p.Keys) > dsv.MaxSyncOps):
		return VoidMalformed
	case p.flaggedVersions()*c.Q.N > maxFlaggedShards:
		return VoidFlagged
	}
	for _, op := range p.Msg.GetOps() {
		if HasShards(op.GetKind()) && len(op.GetDigests()) != c.Q.N {
			return VoidDigests
		}
		if op.GetKind() == metapb.OpKind_SET_MOUNT && (!c.Level.Has(format.Mounts) || MountHome(MountPath(op)) != p.NS) {
			return VoidMalformed
		}
		if hasPlainValues(op) && !c.Level.Has(format.PlainValues) {
			return VoidMalformed
		}
		if InheritsOf(op) != nil && (!c.Level.Has(format.Inherits) || !validInherits(p.NS, op)) {
			return VoidMalformed
		}
		if needsRenew(op) && !c.Level.Has(format.Renew) {
			return VoidMalformed
		}
		if hasIfPlain(op) && !c.Level.Has(format.IfPlain) {
			return VoidMalformed
		}
		if op.KnownVersion != nil && (!c.Level.Has(format.Overtaken) || !Destroys(op.GetKind())) {
			return VoidMalformed
		}
	}
	return ""
}

// Path returns the path of an operation.
func (p *Prepare) Path(op int) dsv.Path { return dsv.Path{NS: p.NS, Key: p.Keys[op]} }

// validInherited reports whether limits lack the fields that only the row of a namespace has.
func validInherited(l *metapb.Limits) bool {
	return l == nil || l.NoDestroy == nil && l.SyncMark == nil && l.Inheritance == nil
}

func validTexts(p *metapb.Prepare) bool {
	_, err := dsv.ParseNodeID(p.GetGateway())
	return err == nil && validText(p.GetCaller(), MaxCaller) && validText(p.GetRequestId(), MaxRequestID) &&
		validText(p.GetIdempotencyKey(), dsv.MaxIdempotency) && validText(p.GetCallerName(), MaxCaller)
}

func validText(s string, limit int) bool { return len(s) <= limit && utf8.ValidString(s) }

func (p *Prepare) readOps() (void string) {
	ops := p.Msg.GetOps()
	if len(ops) == 0 || len(ops) > dsv.MaxBatchOps {
		return VoidOps
	}
	named, labeled, seen := uint64(0), 0, map[dsv.Key]bool{}
	p.Keys = make([]dsv.Key, len(ops))
	for i, op := range ops {
		if !p.readKey(i) || !validShape(op) || !validOptions(op) || !validMove(op) {
			return VoidMalformed
		}
		if !validDigests(op) {
			return VoidDigests
		}
		imported := op.GetOptions().GetImported()
		named += uint64(len(op.GetVersions())+len(imported.GetIntervals())) + uint64(imported.GetSkipped())
		if len(op.GetOptions().GetMetadata().GetLabels()) > 0 {
			labeled++
		}
		seen[p.Keys[i]] = true
	}
	largeBatch := len(ops) > 1 && named > MaxNamedInBatch && p.hasNewOp()
	if named > MaxDestroyed || largeBatch || labeled > MaxLabeledOps {
		return VoidMalformed
	}
	if len(seen) < len(ops) {
		return VoidDoubleKey
	}
	return ""
}

// readKey parses the key of an operation. An operation without a key must be alone in its transaction.
func (p *Prepare) readKey(i int) (ok bool) {
	op := p.Msg.GetOps()[i]
	if !HasKey(op.GetKind()) {
		return op.GetKey() == "" && len(p.Keys) == 1 && len(p.Msg.GetChecks()) == 0
	}
	var err error
	p.Keys[i], err = dsv.ParseKey(op.GetKey())
	return err == nil
}

func (p *Prepare) readChecks() (void string) {
	for _, c := range p.Msg.GetChecks() {
		key, err := dsv.ParseKey(c.GetKey())
		badShareSet := namesShareSet(c) && (c.GetVersion() == 0 || len(c.GetShareSet()) != dsv.ShareSetSize)
		if err != nil || badShareSet {
			return VoidMalformed
		}
		p.Checks = append(p.Checks, key)
	}
	return ""
}

// validShape checks the fields that belong to one kind only.
func validShape(op *metapb.Op) bool {
	k := op.GetKind()
	named := op.GetVersions()
	switch {
	case k < metapb.OpKind_CREATE || k > metapb.OpKind_RENEW,
		!validRenewal(op),
		op.GetAll() != (k == metapb.OpKind_DESTROY && len(named) == 0),
		len(named) > 0 && !namesVersions(k),
		k == metapb.OpKind_PURGE && op.KnownVersion == nil:
		return false
	}
	for i, v := range named {
		if i > 0 && v <= named[i-1] {
			return false
		}
	}
	if keepsVersion(k) {
		return op.GetRequestedKind() == metapb.OpKind_UPDATE || op.GetRequestedKind() == metapb.OpKind_PUT
	}
	return op.GetRequestedKind() == 0 && op.GetKeptVersion() == 0
}

// HasShards reports whether operations of this kind write a value, and so n shards.
func HasShards(k metapb.OpKind) bool {
	return isPut(k) || k == metapb.OpKind_IMPORT
}

func validDigests(op *metapb.Op) bool {
	if !HasShards(op.GetKind()) {
		return len(op.GetDigests()) == 0
	}
	return !slices.ContainsFunc(op.GetDigests(), func(d []byte) bool { return len(d) != digestSize })
}
