package meta

import (
	"crypto/sha256"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// MaxLabeledOps is how many operations of one transaction may have labels. Each may write 41 KB.
const MaxLabeledOps = dsv.MaxLabeledOps

// MaxNamedInBatch replaces MaxDestroyed for a transaction with several operations, of which one has a kind, options or
// a key that needs format.Options. Such operations write more, and everything must fit one transaction of the store.
const MaxNamedInBatch = 256

// maxFlaggedShards bounds the versions that one transaction deletes or undeletes by name, times n. Their rows are
// written again, each with n digests.
const maxFlaggedShards = 16 * MaxDestroyed

// VoidFlagged is why a COMMIT beyond maxFlaggedShards is void.
const VoidFlagged = "more than 16000 / n versions to delete or undelete"

func (p *Prepare) flaggedVersions() (count int) {
	for _, op := range p.Msg.GetOps() {
		if k := op.GetKind(); k == metapb.OpKind_DELETE_VERSIONS || k == metapb.OpKind_UNDELETE_VERSIONS {
			count += len(op.GetVersions())
		}
	}
	return count
}

// needsOptions reports whether the PREPARE is void below format.Options.
func (p *Prepare) needsOptions() bool {
	newFields := p.Msg.GetInherited() != nil || p.Msg.GetCallerName() != ""
	newNames := p.NS.Extended() || slices.ContainsFunc(p.Checks, dsv.Key.Extended)
	return newFields || newNames || p.hasNewOp()
}

// needsDue reports whether the PREPARE is void below format.Due.
func (p *Prepare) needsDue() bool { return slices.ContainsFunc(p.Msg.GetOps(), hasDue) }

func hasDue(op *metapb.Op) bool { return op.GetOptions() != nil && op.GetOptions().DueUs != nil }

func hasIfPlain(op *metapb.Op) bool { return op.GetOptions() != nil && op.GetOptions().IfPlain != nil }

func (p *Prepare) hasNewOp() bool {
	isNew := func(op *metapb.Op) bool { return op.GetKind() > metapb.OpKind_KEEP || op.GetOptions() != nil }
	return slices.ContainsFunc(p.Msg.GetOps(), isNew) || slices.ContainsFunc(p.Keys, dsv.Key.Extended)
}

// isPut reports whether operations of this kind make a new version now, as opposed to importing one.
func isPut(k metapb.OpKind) bool {
	return k == metapb.OpKind_CREATE || k == metapb.OpKind_UPDATE || k == metapb.OpKind_PUT
}

func isImport(k metapb.OpKind) bool {
	return k == metapb.OpKind_IMPORT || k == metapb.OpKind_IMPORT_DESTROYED || k == metapb.OpKind_IMPORT_AMEND
}

func namesVersions(k metapb.OpKind) bool {
	return k == metapb.OpKind_DESTROY || k == metapb.OpKind_DELETE_VERSIONS || k == metapb.OpKind_UNDELETE_VERSIONS
}

// HasKey reports whether operations of this kind are about a secret, and not about a namespace.
func HasKey(k metapb.OpKind) bool {
	return k != metapb.OpKind_SET_LIMITS && k != metapb.OpKind_SET_MOUNT
}

// Destroys reports whether operations of this kind name the last version that their gateway knew of.
func Destroys(k metapb.OpKind) bool { return k == metapb.OpKind_DESTROY || k == metapb.OpKind_PURGE }

// ObeysLimits reports whether the effect of an operation depends on the limits of its namespace.
func ObeysLimits(op *metapb.Op) bool {
	k := op.GetKind()
	return isPut(k) || k == metapb.OpKind_RENEW || k == metapb.OpKind_UNDELETE || k == metapb.OpKind_UNDELETE_VERSIONS
}

// validOptions reports whether an operation has the options that its kind needs, and only those that it can use.
func validOptions(op *metapb.Op) bool {
	k, o := op.GetKind(), op.GetOptions()
	addsVersion := isPut(k) || isImport(k)
	onlyMetadata := k == metapb.OpKind_SET_METADATA || k == metapb.OpKind_SET_LIMITS
	switch {
	case (k == metapb.OpKind_SET_MOUNT) != (o.GetMount() != nil):
		return false
	case o == nil:
		return !onlyMetadata && !isImport(k)
	case o.GetIgnoreMissing() && !namesVersions(k),
		o.GetJson() && !addsVersion && !keepsVersion(k),
		o.GetTtlS() != 0 && !ObeysLimits(op),
		o.GetExpiresUs() != 0 && !ObeysLimits(op) && !isImport(k) && k != metapb.OpKind_KEEP,
		o.GetExpiresUs() < 0,
		hasDue(op) && !addsVersion && !keepsVersion(k) && k != metapb.OpKind_SET_METADATA,
		o.GetDueUs() < 0,
		hasIfPlain(op) && !isPut(k),
		hasIfUnchanged(op) && !HasKey(k),
		changesLock(op) && k != metapb.OpKind_SET_LIMITS,
		!validSync(op),
		o.GetMetadata() == nil && onlyMetadata,
		o.GetMetadata() != nil && !onlyMetadata && !addsVersion && k != metapb.OpKind_RENEW,
		isImport(k) != (o.GetImported() != nil),
		isImport(k) && !validImport(op):
		return false
	case k == metapb.OpKind_SET_MOUNT:
		return op.IfVersion == nil && o.IfLastVersion == nil && CheckMount(o.GetMount()) == nil
	case k == metapb.OpKind_SET_LIMITS:
		c := o.GetMetadata()
		conditional := op.IfVersion != nil || o.IfLastVersion != nil || c.IfRevision != nil || c.GetIfExists()
		return !conditional && !changesLabels(c)
	}
	return validLabels(o.GetMetadata().GetLabels())
}

// OptionsSum returns the hash of an operation's options that is stored with the outcome under an idempotency key.
func OptionsSum(o *metapb.OpOptions) []byte {
	if o == nil {
		return nil
	}
	b, _ := deterministic.Marshal(o) // Only invalid UTF-8 fails, which no PREPARE has.
	sum := sha256.Sum256(b)
	return sum[:]
}
