package request

import (
	"encoding/json/jsontext"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// checkOptions refuses options that an operation has no use for, or that are out of range.
func checkOptions(op dsv.Op) error {
	for _, field := range optionsOf(op) {
		if field.kinds != nil && !slices.Contains(field.kinds, op.Kind) {
			return dsv.Invalid(field.name, "does not belong to the operation "+string(op.Kind))
		}
	}
	switch {
	case op.JSON && op.HasValue() && !isJSONObject(op.Value.Reveal()):
		return dsv.Invalid("value", "is marked as JSON, but is not a JSON object")
	case op.TTLSeconds != 0 && !op.Expires.IsZero():
		return dsv.Invalid("expires", "cannot be combined with ttl_seconds: give one of the two")
	case op.NoExpiry && (op.TTLSeconds != 0 || !op.Expires.IsZero()):
		return dsv.Invalid("no_expiry", "cannot be combined with expires or ttl_seconds")
	case !validSyncMark(op.SyncMark):
		return errSyncMark
	case op.Metadata != nil && op.Metadata.SyncMark != "":
		return dsv.Invalid("metadata.sync_mark", "is for the limits of a namespace: give that of a secret beside its operation")
	case op.Metadata != nil && op.Metadata.NoDestroy != nil:
		return dsv.Invalid("no_destroy", "is a limit of a namespace, and not of one secret")
	case !validTTL(op.TTLSeconds):
		return errTTL
	case op.Kind == dsv.OpSetMetadata && op.Metadata == nil:
		return dsv.Invalid("metadata", "is missing")
	case op.Kind != dsv.OpSetMetadata && op.Metadata != nil && op.Metadata.Due != nil:
		return dsv.Invalid("metadata.due", "is for a version that exists: give the due date of a new one as due, beside its value")
	}
	if op.Metadata != nil {
		if err := CheckLimits(op.Metadata.LimitsChange); err != nil {
			return err
		}
	}
	if op.Kind == dsv.OpImport {
		return checkImport(op)
	}
	return nil
}

func isJSONObject(b []byte) bool {
	// With these options jsontext accepts what encoding/json does, such as escapes of lone surrogates, and is faster.
	value := jsontext.Value(b)
	wellFormed := value.IsValid(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	return wellFormed && value.Kind() == '{' && utf8.Valid(b)
}

var errTTL = dsv.Invalid("ttl_seconds", "must be between 0 and 100 years")

func validTTL(seconds int64) bool { return seconds >= 0 && seconds <= dsv.MaxTTLSeconds }

var errSyncMark = dsv.Invalid("sync_mark", fmt.Sprintf("must be text of up to %d bytes", dsv.MaxSyncMark))

func validSyncMark(mark string) bool { return len(mark) <= dsv.MaxSyncMark && utf8.ValidString(mark) }

// CheckLimits refuses limits that are out of range.
func CheckLimits(c dsv.LimitsChange) error {
	if n := c.MaxVersions; n != nil && (*n < 0 || *n > math.MaxUint32) {
		return dsv.Invalid("max_versions", "must be between 0 and 4294967295")
	}
	if !validSyncMark(c.SyncMark) {
		return errSyncMark
	}
	if c.TTLSeconds != nil && !validTTL(*c.TTLSeconds) {
		return errTTL
	}
	return nil
}

func checkImport(op dsv.Op) error {
	in := op.Import
	switch {
	case in == nil:
		return dsv.Invalid("import", "is missing")
	case in.Version <= in.Skipped:
		return dsv.Invalid("import.version", "must be at least 1, and greater than skipped")
	case in.Exposure != "" && logExposures[in.Exposure] == 0:
		return dsv.Invalid("import.exposure", "must be near or read")
	case len(in.Intervals) == 0:
		return dsv.Invalid("import.intervals", "is missing or empty")
	case in.Amend && (op.SyncMark == "" || !in.Last):
		return dsv.Invalid("import.amend", "needs sync_mark and import.last")
	case in.Amend && (in.Destroyed || in.Skipped > 0 || op.Value.Reveal() != nil):
		return dsv.Invalid("import.amend", "cannot be combined with a value, destroyed or skipped")
	case in.Destroyed && op.Value.Reveal() != nil:
		return dsv.Invalid("value", "does not belong to a destroyed version")
	case !in.Destroyed && stamp(in.DestroyedBy, in.DestroyedAt) != nil:
		return dsv.Invalid("import.destroyed", "must be true with destroyed_at or destroyed_by")
	}
	mayBeLive := in.Last && !in.Destroyed && stamp(in.DeletedBy, in.DeletedAt) == nil
	authors := []string{in.Author, in.DeletedBy, in.DestroyedBy}
	for i, iv := range in.Intervals {
		mayBeOpen := mayBeLive && i == len(in.Intervals)-1
		if iv.From.IsZero() {
			return dsv.Invalid("import.intervals", "has one without valid_from")
		}
		if iv.To.IsZero() && !mayBeOpen {
			return dsv.Invalid("import.intervals", "has one without valid_to: only a last version that is live may end so")
		}
		authors = append(authors, iv.UndeletedBy, iv.DeletedBy)
	}
	for _, a := range authors {
		if len(a) > dsv.MaxImportedAuthor || !utf8.ValidString(a) || strings.ContainsFunc(a, unicode.IsControl) {
			return dsv.Invalid("import", fmt.Sprintf("has an author that is not text of up to %d bytes", dsv.MaxImportedAuthor))
		}
	}
	return nil
}

// checkTotals refuses operations that together write more rows than one transaction may.
func checkTotals(ns dsv.Namespace, ops ...dsv.Op) error {
	rows, labeled := 0, 0
	for _, op := range ops {
		if op.SyncMark != "" && len(ops) > dsv.MaxSyncOps {
			return dsv.Invalid("operations", fmt.Sprintf("must be %d at most if one has sync_mark", dsv.MaxSyncOps))
		}
		rows += len(op.Versions)
		if op.Import != nil {
			rows += len(op.Import.Intervals) + int(min(op.Import.Skipped, meta.MaxDestroyed))
		}
		if op.Metadata != nil && !op.Metadata.Labels.IsZero() {
			labeled++
		}
	}
	needsOptionsLevel := func(op dsv.Op) bool {
		return logKind(op) > metapb.OpKind_KEEP || op.Key.Extended() || op.Metadata != nil || new(Author).logOptions(ns, op) != nil
	}
	switch {
	case len(ops) > 1 && rows > meta.MaxNamedInBatch && slices.ContainsFunc(ops, needsOptionsLevel):
		return BatchTooLarge(fmt.Sprintf("name more than %d versions and intervals: send several batches", meta.MaxNamedInBatch))
	case rows > meta.MaxDestroyed:
		return dsv.Invalid("versions", fmt.Sprintf("and intervals are more than %d in all: send several requests", meta.MaxDestroyed))
	case labeled > meta.MaxLabeledOps:
		return BatchTooLarge(fmt.Sprintf("set the labels of more than %d secrets: send several batches", meta.MaxLabeledOps))
	}
	return nil
}

// CheckPositions refuses an if_unchanged_since whose dsv.Position is not in the namespace's partition.
func CheckPositions(p dsv.Partition, ops ...dsv.Op) error {
	for _, op := range ops {
		if op.IfUnchangedSince == "" {
			continue
		}
		since, err := dsv.ParsePosition(op.IfUnchangedSince)
		if err != nil || since.Partition != p {
			return dsv.Invalid("if_unchanged_since", "must be the DSV-Position of a read in this namespace")
		}
	}
	return nil
}

// CheckExpiries refuses to replace a version by one that has expired already.
func (w *Write) CheckExpiries() error {
	for _, op := range w.Ops {
		expires := op.Options.GetExpiresUs()
		if expires != 0 && op.Options.GetImported() == nil && expires <= time.Now().UnixMicro() {
			return WithOp(dsv.Invalid("expires", "is in the past"), "", dsv.Path{NS: w.NS, Key: op.Key}.String())
		}
	}
	return nil
}

func logKind(op dsv.Op) metapb.OpKind {
	if op.Import != nil && op.Import.Amend {
		return metapb.OpKind_IMPORT_AMEND
	}
	if op.Kind == dsv.OpImport && !op.HasValue() {
		return metapb.OpKind_IMPORT_DESTROYED
	}
	return logKinds[op.Kind]
}

// logOp converts a checked operation to its form in a transaction.
func (a Author) logOp(ns dsv.Namespace, op dsv.Op, m Meta) Op {
	isMirror := op.SyncMark != "" // It must have the dates of its source, or the next step would change them.
	dueIsDefault := op.HasValue() && op.Due.IsZero() && !isMirror
	if dueIsDefault {
		op.Due = CertificateExpiry(op.Value)
	}
	return Op{
		Kind:         logKind(op),
		Key:          op.Key,
		Value:        op.Value,
		IfVersion:    op.IfVersion,
		All:          op.All,
		Versions:     op.Versions,
		Options:      a.logOptions(ns, op),
		Forced:       op.Force,
		DueIsDefault: dueIsDefault,
		NoExpiry:     op.NoExpiry,
	}
}

// logOptions returns the options of a checked operation in the log's form. Without any it returns nil, so that the
// operation needs no higher format level.
func (a Author) logOptions(ns dsv.Namespace, op dsv.Op) *metapb.OpOptions {
	o := new(metapb.OpOptions)
	for _, field := range optionsOf(op) {
		if field.toLog != nil {
			field.toLog(o, callerOp{Op: op, author: a, ns: ns})
		}
	}
	if proto.Size(o) == 0 {
		return nil
	}
	return o
}

// logMetadata converts a change of metadata to the log's form. It only notes whether the caller has the verb destroy,
// and leaves it to the state machine whether that verb is needed: many clients send max_versions with every change, and
// only the state machine knows whether it differs.
func (a Author) logMetadata(path dsv.Path, c dsv.MetadataChange) *metapb.MetadataChange {
	out := &metapb.MetadataChange{
		CasRequired:   c.CASRequired,
		NoDestroy:     c.NoDestroy,
		ReplaceLabels: c.ReplaceLabels,
		IfRevision:    c.IfRevision,
		IfExists:      c.IfExists,
	}
	if c.MaxVersions != nil {
		out.MaxVersions = new(uint32(*c.MaxVersions))
	}
	if c.MaxVersions != nil || c.NoDestroy != nil {
		out.MayDestroy = a.MayDestroy(path)
	}
	if c.TTLSeconds != nil {
		out.TtlS = new(uint32(*c.TTLSeconds))
	}
	for name, value := range c.Labels.All() {
		out.Labels = append(out.Labels, &metapb.Label{Name: name, Value: value})
	}
	return out
}

var logExposures = map[dsv.Exposure]metapb.Exposure{dsv.ExposureNear: metapb.Exposure_NEAR, dsv.ExposureRead: metapb.Exposure_READ}

func logImport(in *dsv.ImportedVersion) *metapb.Imported {
	out := &metapb.Imported{
		Version:   in.Version,
		Skipped:   uint32(in.Skipped),
		Last:      in.Last,
		Written:   stamp(in.Author, in.RequestedAt),
		Deleted:   stamp(in.DeletedBy, in.DeletedAt),
		Destroyed: stamp(in.DestroyedBy, in.DestroyedAt),
	}
	if in.Exposure != "" {
		out.Exposure = new(logExposures[in.Exposure])
	}
	for _, iv := range in.Intervals {
		out.Intervals = append(out.Intervals, &metapb.Interval{
			FromUs:      Micros(iv.From.Time),
			ToUs:        Micros(iv.To.Time),
			UndeletedBy: iv.UndeletedBy,
			DeletedBy:   iv.DeletedBy,
		})
	}
	return out
}

func stamp(by string, at dsv.Time) *metapb.Stamp {
	if by == "" && at.IsZero() {
		return nil
	}
	return &metapb.Stamp{By: by, AtUs: Micros(at.Time)}
}

// Micros returns a time in the log's form: 0 for none, and positive microseconds otherwise.
func Micros(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(t.UnixMicro(), 1)
}
