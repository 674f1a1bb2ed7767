package dsv

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// OpKind says what an operation does.
type OpKind string

// The kinds of operations.
const (
	OpGet      OpKind = "get"
	OpCreate   OpKind = "create" // 409 where the secret is live
	OpUpdate   OpKind = "update" // 404 where it is not
	OpPut      OpKind = "put"    // create or update, whichever fits
	OpDelete   OpKind = "delete"
	OpUndelete OpKind = "undelete"
	OpDestroy  OpKind = "destroy"

	OpDeleteVersions   OpKind = "delete_versions"   // hides the values of Versions; without any, of the last version
	OpUndeleteVersions OpKind = "undelete_versions" // undoes that, and an expiry
	OpSetMetadata      OpKind = "set_metadata"      // changes labels, limits and the due date, and makes no version
	OpPurge            OpKind = "purge"             // destroys all versions, and removes history and metadata
	OpImport           OpKind = "import"            // adds a version that was written elsewhere
)

// Op is one operation on one secret: a request of its own, or one of a batch.
type Op struct {
	Kind      OpKind   `json:"op,omitempty"`
	Key       Key      `json:"key,omitzero"`
	Value     Secret   `json:"-"`                    // of a create, update or put; see AppendWithValue
	Version   uint64   `json:"version,omitempty"`    // of a get; 0 = the newest
	Versions  []uint64 `json:"versions,omitempty"`   // to destroy, delete or undelete: ascending and distinct
	All       bool     `json:"all,omitempty"`        // of a destroy: every version
	IfVersion *uint64  `json:"if_version,omitempty"` // of a write: the live version must be this; 0 = none may be live

	IfLastVersion *uint64          `json:"if_last_version,omitempty"` // the last version, live or not, must be this; 0 = there is none
	IgnoreMissing bool             `json:"ignore_missing,omitempty"`  // those of Versions that do not exist or are destroyed are skipped
	JSON          bool             `json:"json,omitempty"`            // the value is a JSON object, whose members are the secret's fields
	Force         bool             `json:"force,omitempty"`           // a new version is made even if the value is current already
	Expires       Time             `json:"expires,omitzero"`          // when the version that is written or undeleted expires
	TTLSeconds    int64            `json:"ttl_seconds,omitempty"`     // the same, counted from the write
	NoExpiry      bool             `json:"no_expiry,omitempty"`       // the version gets no expiry even if its value has or had one; a limit still applies
	Due           Time             `json:"due,omitzero"`              // the date by which the value should be replaced; reads still work after it
	Metadata      *MetadataChange  `json:"metadata,omitempty"`        // of set_metadata; a create, update, put or import may have it too
	Import        *ImportedVersion `json:"import,omitempty"`          // of an import

	// MovedTo is NAMESPACE:KEY of an imported copy of the secret that a purge removes. A restore from backups that were
	// made on both sides of the purge then keeps the secret. It needs IfUnchangedSince and the right history on the
	// copy, and a batch with it may have only such purges, whose copies are all in one other namespace.
	MovedTo string `json:"moved_to,omitempty"`

	// IfUnchangedSince is the Position of a read, as text. A write with it is refused if anything of the secret has
	// changed since, or if the log was rebuilt. Unlike IfVersion, it also notices another secret under the same name.
	IfUnchangedSince string `json:"if_unchanged_since,omitempty"`

	// SyncMark marks an import, destroy, purge or set_metadata in a batch as a step that keeps a copy up to date with a
	// secret elsewhere. It is a text of the importer's choice, which the secret keeps until any write without one. Such
	// a step is allowed only on a secret that has a mark or does not exist. It may have IfUnchangedSince, and needs the
	// right import.
	SyncMark string `json:"sync_mark,omitempty"`
}

// HasValue reports whether the operation stores a value.
func (o Op) HasValue() bool {
	if o.Kind == OpImport {
		return o.Import != nil && !o.Import.Destroyed && !o.Import.Amend
	}
	return o.Kind == OpCreate || o.Kind == OpUpdate || o.Kind == OpPut
}

// AppendWithValue appends the JSON of v, with value in base64 as the additional field "value" unless it is the zero
// Secret. Only the result holds the value: a buffer that was too small is wiped, and the caller wipes the result after
// use. The result has room for a few more bytes, such as the end of an array.
func AppendWithValue[T Op | Found | Reference](b []byte, v T, value Secret) []byte {
	object, _ := json.Marshal(v) // plain fields always encode
	const more = len(`{"value":"",`) + len("]}")
	if size := len(b) + len(object) + base64.StdEncoding.EncodedLen(value.Len()) + more; size > cap(b) {
		small := b
		b = append(make([]byte, 0, size+len(small)), small...) // doubles the buffer of an array
		clear(small)
	}
	if value.Reveal() == nil {
		return append(b, object...)
	}
	b = append(b, `{"value":"`...)
	b = base64.StdEncoding.AppendEncode(b, value.Reveal())
	if b = append(b, '"'); len(object) > len("{}") {
		b = append(b, ',')
	}
	return append(b, object[1:]...)
}

// AppendList appends a JSON array, each item as AppendWithValue does. The result has room for one more byte.
func AppendList[T Op | Found | Reference](b []byte, list []T, value func(T) Secret) []byte {
	b = append(b, '[')
	for _, v := range list {
		b = append(AppendWithValue(b, v, value(v)), ',')
	}
	return append(bytes.TrimSuffix(b, []byte(",")), ']')
}

// Consistency says how fresh the result of a read must be.
type Consistency string

// The consistencies. The empty one is Strict.
const (
	Strict Consistency = "strict" // linearizable
	Index  Consistency = "index"  // up to the log's end as one broker reports it
	Local  Consistency = "local"  // the node's own metadata, without asking the log; a value still needs k shards
)

// ReadOptions say which version of a secret to read, and how fresh it must be. The zero value makes a strict read of
// the newest version.
type ReadOptions struct {
	Version     uint64    // 0 = not by number
	At          time.Time // the version valid then; zero = not by time. Excludes Version
	Consistency Consistency
	MinPosition *Position // wait until the node has applied the log up to this offset, then read locally
}

// Check refuses options that contradict each other.
func (o ReadOptions) Check() error {
	if o.Version > 0 && !o.At.IsZero() {
		return Invalid("at", "cannot be combined with version: give one of the two")
	}
	return nil
}

// ListOptions say which names of a namespace to list, or which namespaces.
type ListOptions struct {
	Prefix      string // of keys; for a list of namespaces, it matches whole segments
	After       string // Names.Next of the page before
	Limit       int    // 1 to MaxList; 0 = DefaultList
	Deleted     bool   // also secrets that are not live, or namespaces that have only such secrets
	Consistency Consistency
	MinPosition *Position // as in ReadOptions

	Labels    Labels    // only secrets that match these
	ExpiresBy time.Time // only secrets that expire or are due by then, also expired ones that are not deleted; zero = all
	SyncMarks bool      // secrets come with Changed and SyncMark; with Deleted, purged ones and namespaces with only limits count too

	LastChange bool // secrets on which the caller has the right history come with LastChange
	History    bool // such secrets come with History and Metadata; a page ends early if those are large
}

// Page sizes of a list.
const (
	DefaultList = 100
	MaxList     = 1000
)

// What the result for a .env file contains besides its template.
const (
	AnswerRendered = "rendered" // the file with its values
	AnswerValues   = "values"   // the value of each reference
	AnswerNothing  = "nothing"  // no value is read, except to compare it
)

// EnvRequest asks to store the enc() values of a .env file and to read its secret() references, all or none.
type EnvRequest struct {
	Text        []byte
	Values      []Op      // plaintexts of enc(); Key, Value, IfVersion, JSON, Expires, Due and Metadata are used
	Update      bool      // an enc() may change a secret that exists
	DryRun      bool      // nothing is stored, and faults of references are part of the answer
	Answer      string    // "" = AnswerRendered
	Dialect     string    // of the rendered file; "" = smart
	Allow       []string  // variables such as LD_PRELOAD that the rendered file may fill from secrets
	At          time.Time // for each secret() that names no version or time; zero = now
	Consistency Consistency
}

// Setting is a change that applies to the whole cluster, such as a new token. An admin token signs it, so whoever
// passes it on cannot change it.
type Setting struct {
	Type      string `json:"type"`
	ID        string `json:"id"`
	Revision  uint64 `json:"revision"`        // one above the last revision of this id, so 1 creates the item
	Value     []byte `json:"value,omitempty"` // none: the item is removed for good
	Author    string `json:"author"`          // the id of the admin token
	Signature []byte `json:"signature"`
}

// SettingScope has the ids that the signature of a setting covers. They are not secret.
type SettingScope struct {
	Cluster string `json:"cluster"` // its id, for a revocation
	Config  string `json:"config"`  // the id of its active configuration, for a new token

	// Practice means that the cluster was restored for practice. Sign nothing for it, since the live cluster could
	// accept that signature.
	Practice bool `json:"practice,omitempty"`

	// OwnAudience means that the cluster's audience is the [ClusterAudience] of its id, and not [SharedAudience].
	OwnAudience bool `json:"own_audience,omitempty"`
}

// Audience returns the cluster's audience, for a binding that is to be signed. If a node has lied about the scope, the
// log refuses that binding. Never get a JWT for this audience, since a node could then ask for that of another cluster.
func (s SettingScope) Audience() string {
	if s.OwnAudience {
		return ClusterAudience(s.Cluster)
	}
	return SharedAudience
}

// CommandExporter is the label of the keying material that the signature of a command takes from its TLS connection
// (RFC 8446, 7.5). So nobody can replay the command on another connection.
const CommandExporter = "EXPORTER-dsv-command"

// KeeperSet says who keeps the shares of a node's root key. In configuration files it is the
// block keepers.
type KeeperSet struct {
	// Shares that rebuild the root key: at least 2 and more than half of the targets.
	Threshold int `json:"threshold" yaml:"threshold,omitempty"`
	// The keepers, each with one share: 2 to 9.
	Keepers []KeeperAddress `json:"keepers" yaml:"targets"`
}

// KeeperAddress is one keeper.
type KeeperAddress struct {
	// ID of the keeper: 1 to 64 of [a-z0-9-], the name in its certificate.
	Keeper NodeID `json:"keeper" yaml:"id"`
	// host:port of the keeper.
	Addr string `json:"addr" yaml:"address"`
}

// Limits of the labels of one secret. Sizes are bytes.
const (
	MaxLabels     = 64
	MaxLabelName  = 128
	MaxLabelValue = 512
)

// MaxLabeledOps is how many operations of one batch may set labels.
const MaxLabeledOps = 8

// Labels is an immutable, well-formed set of names with values. It can be compared with ==. The zero value is empty.
// Labels are not secret: they are not split into shards, and every node can read them.
//
// No label of a secret has an empty value. In a MetadataChange, an empty value removes the label.
// In ListOptions, it matches any value.
type Labels struct {
	s string // each name and each value, ended by a zero byte, in the order of the names
}

// LabelsOf returns the labels in m, or a KindInvalid error that names the field "labels".
func LabelsOf(m map[string]string) (Labels, error) {
	if len(m) > MaxLabels {
		return Labels{}, Invalid("labels", fmt.Sprintf("are more than %d", MaxLabels))
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(m)) {
		value := m[name]
		switch {
		case name == "" || len(name) > MaxLabelName:
			return Labels{}, Invalid("labels", fmt.Sprintf("have a name that is not 1 to %d bytes long", MaxLabelName))
		case len(value) > MaxLabelValue:
			return Labels{}, Invalid("labels", fmt.Sprintf("have a value of more than %d bytes, under %q", MaxLabelValue, name))
		case !plainText(name) || !plainText(value):
			return Labels{}, Invalid("labels", fmt.Sprintf("have a control character or invalid UTF-8, under %q", name))
		}
		b.WriteString(name + "\x00" + value + "\x00")
	}
	return Labels{b.String()}, nil
}

// plainText reports whether s is UTF-8 without control characters. It does not check that characters are printable,
// since that changes with Unicode, and all nodes must agree.
func plainText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// All yields the labels in the order of their names.
func (l Labels) All() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for rest := l.s; rest != ""; {
			var name, value string
			name, rest, _ = strings.Cut(rest, "\x00")
			value, rest, _ = strings.Cut(rest, "\x00")
			if !yield(name, value) {
				return
			}
		}
	}
}

// Map returns the labels in a new map, which is never nil.
func (l Labels) Map() map[string]string { return maps.Collect(l.All()) }

// Get returns the value of a label, or "" if there is none of that name.
func (l Labels) Get(name string) string {
	for n, value := range l.All() {
		if n == name {
			return value
		}
	}
	return ""
}

// Match reports whether l has every label of selector. An empty value there matches any.
func (l Labels) Match(selector Labels) bool {
	for name, want := range selector.All() {
		have := l.Get(name)
		if have == "" || want != "" && have != want {
			return false
		}
	}
	return true
}

// Equal is ==, for libraries that compare structs field by field.
func (l Labels) Equal(other Labels) bool { return l == other }

// IsZero reports whether there are no labels.
func (l Labels) IsZero() bool { return l.s == "" }

// String returns "name=value,name=value", for display.
func (l Labels) String() string {
	var pairs []string
	for name, value := range l.All() {
		pairs = append(pairs, name+"="+value)
	}
	return strings.Join(pairs, ",")
}

// MarshalJSON writes an object of strings.
func (l Labels) MarshalJSON() ([]byte, error) { return json.Marshal(l.Map()) }

// UnmarshalJSON reads an object of strings. A null counts as an empty value.
func (l *Labels) UnmarshalJSON(b []byte) (err error) {
	var m map[string]string
	if json.Unmarshal(b, &m) != nil {
		return Invalid("labels", "must be an object of strings")
	}
	*l, err = LabelsOf(m)
	return err
}

// RenewedByLabel is the label that names the program which gives a secret its new values. The metrics count the due
// date of a secret with this label only once it has passed, since nobody has to act before.
const RenewedByLabel = "renewed-by"

// MaxTTLSeconds is the longest time to live of a version: 100 years.
const MaxTTLSeconds = 100 * 365 * 24 * 3600

// Limits govern the writes to a secret, or to all secrets in and below a namespace. The zero value limits nothing.
// Where several apply, the greatest MaxVersions and the shortest TTLSeconds count, and any CASRequired or NoDestroy.
type Limits struct {
	MaxVersions int64 `json:"max_versions"` // a write destroys all but the newest so many versions; 0 = not set
	TTLSeconds  int64 `json:"ttl_seconds"`  // a new version expires after this time at the latest; 0 = not set
	CASRequired bool  `json:"cas_required"` // an update or put must have IfVersion or IfLastVersion

	// NoDestroy locks a namespace: destroys and purges are refused, and MaxVersions trims nothing. It cannot be set on
	// a single secret.
	NoDestroy bool `json:"no_destroy,omitempty"`
}

// Metadata describes a secret as a whole. A secret can have metadata before it has a version.
type Metadata struct {
	Namespace     string `json:"namespace"`
	Key           string `json:"key"`
	Labels        Labels `json:"labels"`
	Limits        Limits `json:"limits"`              // its own
	Effective     Limits `json:"effective"`           // together with those of its namespaces
	Revision      uint64 `json:"revision"`            // how often labels, limits or the due date were set
	LastVersion   uint64 `json:"last_version"`        // live or not; 0 = there is none
	OldestVersion uint64 `json:"oldest_version"`      // the oldest that MaxVersions has kept; 0 until that has destroyed any
	Importing     bool   `json:"importing,omitempty"` // an import has begun, and its last version has not arrived
	Created       Time   `json:"created"`
	Updated       Time   `json:"updated"`             // when it was last written, deleted, undeleted, labeled or limited
	Due           Time   `json:"due,omitzero"`        // of its last version, unless it is deleted
	SyncMark      string `json:"sync_mark,omitempty"` // as in Op

	Position Position `json:"-"`
	Level    uint32   `json:"-"` // the format level that is active for the secret
}

// NamespaceLimits are the limits of a namespace.
type NamespaceLimits struct {
	Namespace string `json:"namespace"`
	Limits    Limits `json:"limits"`    // its own
	Effective Limits `json:"effective"` // together with those of the namespaces above it

	LockedBy string `json:"locked_by,omitempty"` // the highest namespace whose NoDestroy is in effect
	SyncMark string `json:"sync_mark,omitempty"` // as in LimitsChange

	Position Position `json:"-"`
}

// LimitsChange sets the fields of Limits that are not nil. To change MaxVersions or NoDestroy, a caller needs the right
// destroy.
type LimitsChange struct {
	MaxVersions *int64 `json:"max_versions,omitempty"`
	TTLSeconds  *int64 `json:"ttl_seconds,omitempty"`
	CASRequired *bool  `json:"cas_required,omitempty"`
	NoDestroy   *bool  `json:"no_destroy,omitempty"` // only of a namespace

	// SyncMark is for the limits of a namespace what Op.SyncMark is for a secret.
	SyncMark string `json:"sync_mark,omitempty"`
}

// MetadataChange changes the labels, limits and due date of a secret.
type MetadataChange struct {
	LimitsChange
	Labels        Labels  `json:"labels,omitzero"`          // are set; one with an empty value is removed
	ReplaceLabels bool    `json:"replace_labels,omitempty"` // all other labels are removed
	IfRevision    *uint64 `json:"if_revision,omitempty"`    // Metadata.Revision must be this
	IfExists      bool    `json:"if_exists,omitempty"`      // the secret must have a version or metadata already

	// Due replaces the due date of the last version, and the zero Time removes it. The secret must not be deleted.
	// A write of a value has Op.Due instead.
	Due *Time `json:"due,omitempty"`
}

// Limits of an import.
const (
	MaxImportedAuthor    = 128  // bytes of an author
	MaxImportedIntervals = 1000 // intervals and skipped versions of one request, in all
	MaxSyncMark          = 64   // bytes of Op.SyncMark
	MaxSyncOps           = 64   // operations of a batch in which one has a SyncMark
	MaxMoveOps           = 64   // operations of a batch in which one has MovedTo
)

// ImportedVersion is a version that was written elsewhere. Versions are imported in order, from 1 on. A time that is
// out of order or in the future is moved to the nearest valid one.
type ImportedVersion struct {
	Version uint64 `json:"version"`
	// Intervals has at least one. Only the last interval of the Last version may be open: the secret is live then.
	Intervals   []Interval `json:"intervals"`
	Author      string     `json:"author,omitempty"`
	RequestedAt Time       `json:"requested_at,omitzero"` // zero = the start of its first interval
	DeletedAt   Time       `json:"deleted_at,omitzero"`   // as in Version
	DeletedBy   string     `json:"deleted_by,omitempty"`
	Destroyed   bool       `json:"destroyed,omitempty"` // it comes without a value
	DestroyedAt Time       `json:"destroyed_at,omitzero"`
	DestroyedBy string     `json:"destroyed_by,omitempty"`
	Skipped     uint64     `json:"skipped,omitempty"` // how many versions just before it are unknown; they are imported as destroyed
	Last        bool       `json:"last,omitempty"`    // it ends the import

	// Amend changes a version that was already imported, and needs Last and Op.SyncMark. Intervals begins with the
	// newest interval that the stored version has. Only Intervals, DeletedAt, DeletedBy, Exposure, Op.Expires and
	// Op.Due are applied.
	Amend bool `json:"amend,omitempty"`

	Exposure Exposure `json:"exposure,omitempty"` // as in Version
}

// MaxMountDescription is the longest description of a mount, in bytes.
const MaxMountDescription = 1024

// Mount tells Vault's clients that a namespace is a KV engine. It has no storage of its own, and grants nothing.
type Mount struct {
	Path                string `json:"path"`    // a namespace
	Version             int64  `json:"version"` // of the KV engine: 1 or 2
	Description         string `json:"description"`
	DefaultLeaseSeconds int64  `json:"default_lease_seconds"` // after which clients of version 1 read again; 0 = 32 days
	MaxLeaseSeconds     int64  `json:"max_lease_seconds"`     // bounds the default; 0 = not set

	// Adopted says that the secrets do not belong to the mount, so disabling it never destroys them.
	Adopted bool `json:"adopted"`
	// Disabled says that the mount was disabled. Clients still get its path, or they would write into its parent.
	Disabled bool `json:"disabled,omitempty"`
	// ImplicitVersion says that the mount has version 1 because a client of Vault named none. It then shows no options.
	ImplicitVersion bool `json:"implicit_version,omitempty"`
	// PlainValues says whether a new entry whose only field is "value" is stored as plain text. It is nil, which means
	// no, until somebody sets it. Terraform expects to find an option only if it has set it.
	PlainValues *bool `json:"plain_values,omitempty"`

	Warnings []string `json:"warnings,omitempty"` // only in the answer that creates it
}

// StoresPlainValues reports whether PlainValues is set and true.
func (m Mount) StoresPlainValues() bool { return m.PlainValues != nil && *m.PlainValues }

// MountChange sets those fields of a Mount for which it has a value.
type MountChange struct {
	Version             int64   `json:"version,omitempty"` // can only rise; 0 = as it is, or 2 for a new mount
	Description         *string `json:"description,omitempty"`
	DefaultLeaseSeconds *int64  `json:"default_lease_seconds,omitempty"`
	MaxLeaseSeconds     *int64  `json:"max_lease_seconds,omitempty"`
	Adopt               bool    `json:"adopt,omitempty"` // marks it as adopted; version 1 over existing secrets needs that
	ImplicitVersion     bool    `json:"implicit_version,omitempty"`
	PlainValues         *bool   `json:"plain_values,omitempty"`
}

// Mounts lists recorded mounts, by path.
type Mounts struct {
	Mounts []Mount `json:"mounts"`
}
