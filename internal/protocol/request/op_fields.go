package request

import (
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// opField describes one field of [dsv.Op].
type opField struct {
	name  string            // in requests
	given func(dsv.Op) bool // nil for the fields that are not options
	kinds []dsv.OpKind      // the operations that take it; nil where each protocol checks that itself
	inEnv bool              // the value of an enc() in a .env file may have it

	// toLog sets the option in the log's form. It is nil for a field that Op has itself, or that is not written to the log.
	toLog func(*metapb.OpOptions, callerOp)
}

// callerOp is an operation with its caller and namespace.
type callerOp struct {
	dsv.Op
	author Author
	ns     dsv.Namespace
}

// opFields has a row for each field of [dsv.Op].
var opFields = []opField{
	{name: "op"},
	{name: "key"},
	{name: "value"},
	{name: "version", given: func(op dsv.Op) bool { return op.Version != 0 }},
	{name: "versions", given: func(op dsv.Op) bool { return len(op.Versions) > 0 }},
	{name: "all", given: func(op dsv.Op) bool { return op.All }},
	{name: "if_version", given: func(op dsv.Op) bool { return op.IfVersion != nil }, inEnv: true},
	{
		name:  "if_last_version",
		given: func(op dsv.Op) bool { return op.IfLastVersion != nil },
		kinds: allWrites,
		toLog: func(o *metapb.OpOptions, op callerOp) { o.IfLastVersion = op.IfLastVersion },
	},
	{
		name:  "if_unchanged_since",
		given: func(op dsv.Op) bool { return op.IfUnchangedSince != "" },
		kinds: allWrites,
		toLog: func(o *metapb.OpOptions, op callerOp) {
			since, _ := dsv.ParsePosition(op.IfUnchangedSince) // CheckPositions refuses a malformed one.
			o.IfUnchangedSince = &since.Offset
		},
	},
	{
		name:  "sync_mark",
		given: func(op dsv.Op) bool { return op.SyncMark != "" },
		kinds: []dsv.OpKind{dsv.OpImport, dsv.OpDestroy, dsv.OpPurge, dsv.OpSetMetadata},
		toLog: func(o *metapb.OpOptions, op callerOp) { o.SyncMark = op.SyncMark },
	},
	{
		name:  "moved_to",
		given: func(op dsv.Op) bool { return op.MovedTo != "" },
		kinds: []dsv.OpKind{dsv.OpPurge},
		toLog: func(o *metapb.OpOptions, op callerOp) {
			namespace, key, _ := strings.Cut(op.MovedTo, ":")
			o.MovedTo = &metapb.Copy{Namespace: namespace, Key: key} // A node checks and completes it.
		},
	},
	{
		name:  "ignore_missing",
		given: func(op dsv.Op) bool { return op.IgnoreMissing },
		kinds: []dsv.OpKind{dsv.OpDestroy, dsv.OpDeleteVersions, dsv.OpUndeleteVersions},
		toLog: func(o *metapb.OpOptions, _ callerOp) { o.IgnoreMissing = true },
	},
	{
		name:  "json",
		given: func(op dsv.Op) bool { return op.JSON },
		kinds: putsAnd(dsv.OpImport),
		inEnv: true,
		toLog: func(o *metapb.OpOptions, _ callerOp) { o.Json = true },
	},
	{
		name:  "force",
		given: func(op dsv.Op) bool { return op.Force },
		kinds: putsAnd(),
	},
	{
		name:  "expires",
		given: func(op dsv.Op) bool { return !op.Expires.IsZero() },
		kinds: putsAnd(dsv.OpUndelete, dsv.OpUndeleteVersions, dsv.OpImport),
		inEnv: true,
		toLog: func(o *metapb.OpOptions, op callerOp) { o.ExpiresUs = Micros(op.Expires.Time) },
	},
	{
		name:  "ttl_seconds",
		given: func(op dsv.Op) bool { return op.TTLSeconds != 0 },
		kinds: putsAnd(dsv.OpUndelete, dsv.OpUndeleteVersions),
		toLog: func(o *metapb.OpOptions, op callerOp) { o.TtlS = uint32(op.TTLSeconds) },
	},
	{
		name:  "no_expiry",
		given: func(op dsv.Op) bool { return op.NoExpiry },
		kinds: putsAnd(),
	},
	{
		name:  "due",
		given: func(op dsv.Op) bool { return !op.Due.IsZero() },
		kinds: putsAnd(dsv.OpImport),
		inEnv: true,
		toLog: func(o *metapb.OpOptions, op callerOp) { o.DueUs = new(Micros(op.Due.Time)) },
	},
	{
		name:  "metadata",
		given: func(op dsv.Op) bool { return op.Metadata != nil },
		kinds: putsAnd(dsv.OpImport, dsv.OpSetMetadata),
		inEnv: true,
		toLog: func(o *metapb.OpOptions, op callerOp) {
			o.Metadata = op.author.logMetadata(dsv.Path{NS: op.ns, Key: op.Key}, *op.Metadata)
			if due := op.Metadata.Due; due != nil {
				o.DueUs = new(Micros(due.Time))
			}
		},
	},
	{
		name:  "import",
		given: func(op dsv.Op) bool { return op.Import != nil },
		kinds: []dsv.OpKind{dsv.OpImport},
		toLog: func(o *metapb.OpOptions, op callerOp) { o.Imported = logImport(op.Import) },
	},
}

// allWrites are the operations that change a secret.
var allWrites = slices.Collect(maps.Keys(logKinds))

// putsAnd returns the operations that write a new value now, and others.
func putsAnd(others ...dsv.OpKind) []dsv.OpKind {
	return append([]dsv.OpKind{dsv.OpCreate, dsv.OpUpdate, dsv.OpPut}, others...)
}

// optionsOf returns the rows of the options that an operation has.
func optionsOf(op dsv.Op) []opField {
	return lists.FilterMap(opFields, func(f opField) (opField, bool) { return f, f.given != nil && f.given(op) })
}

// CheckEnvOptions refuses options that the value of an enc() in a .env file cannot have.
func CheckEnvOptions(op dsv.Op) error {
	if !slices.ContainsFunc(optionsOf(op), func(f opField) bool { return !f.inEnv }) {
		return nil
	}
	names := lists.FilterMap(opFields, func(f opField) (string, bool) { return f.name, f.inEnv })
	last := len(names) - 1
	return dsv.Invalid("values", "takes no other options than "+strings.Join(names[:last], ", ")+" and "+names[last])
}

// logKinds maps the operations that change a secret to their kinds in the log.
var logKinds = map[dsv.OpKind]metapb.OpKind{
	dsv.OpCreate:   metapb.OpKind_CREATE,
	dsv.OpUpdate:   metapb.OpKind_UPDATE,
	dsv.OpPut:      metapb.OpKind_PUT,
	dsv.OpDelete:   metapb.OpKind_DELETE,
	dsv.OpUndelete: metapb.OpKind_UNDELETE,
	dsv.OpDestroy:  metapb.OpKind_DESTROY,

	dsv.OpDeleteVersions:   metapb.OpKind_DELETE_VERSIONS,
	dsv.OpUndeleteVersions: metapb.OpKind_UNDELETE_VERSIONS,
	dsv.OpSetMetadata:      metapb.OpKind_SET_METADATA,
	dsv.OpPurge:            metapb.OpKind_PURGE,
	dsv.OpImport:           metapb.OpKind_IMPORT,
}

// VerbsOf returns the verbs that an operation needs. An unknown operation has none, and is never allowed.
func VerbsOf(kind dsv.OpKind) auth.Verb {
	if kind == dsv.OpGet {
		return auth.Read
	}
	return auth.VerbsOf(logKinds[kind])
}

// plainFields are the fields that an operation takes. checkOptions checks the others.
var plainFields = map[dsv.OpKind][]string{
	dsv.OpGet:      {"version"},
	dsv.OpCreate:   {"value", "text", "if_version"},
	dsv.OpUpdate:   {"value", "text", "if_version"},
	dsv.OpPut:      {"value", "text", "if_version"},
	dsv.OpDelete:   {"if_version"},
	dsv.OpUndelete: {"if_version"},
	dsv.OpDestroy:  {"versions", "all", "if_version"},

	dsv.OpDeleteVersions:   {"versions", "if_version"},
	dsv.OpUndeleteVersions: {"versions", "if_version"},
	dsv.OpSetMetadata:      {"if_version"},
	dsv.OpPurge:            {"if_version"},
	dsv.OpImport:           {"value", "text"},
}

// CheckFields refuses those of the named plain fields that do not go with an operation.
func CheckFields(kind dsv.OpKind, given []string) error {
	takes, known := plainFields[kind]
	for _, name := range given {
		if known && !slices.Contains(takes, name) {
			return dsv.Invalid(name, "cannot be combined with "+string(kind))
		}
	}
	return nil
}

// CheckFieldsOf makes the checks that an API protocol would make, for an operation that did not come through one.
func CheckFieldsOf(op dsv.Op) error {
	if op.Value.Len() > dsv.MaxValue {
		return ValueTooLarge(dsv.MaxValue)
	}
	given := lists.FilterMap(optionsOf(op), func(f opField) (string, bool) { return f.name, f.kinds == nil })
	if op.Value.Reveal() != nil {
		given = append(given, "value")
	}
	return CheckFields(op.Kind, given)
}
