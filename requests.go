package dsv

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"time"
)

// OpKind is the verb of an operation.
type OpKind string

// The verbs of operations.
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
	Due           Time             `json:"due,omitzero"`              // by when the value needs a successor; reads go on after it
	Metadata      *MetadataChange  `json:"metadata,omitempty"`        // of set_metadata; a create, update, put or import may have it too
	Import        *ImportedVersion `json:"import,omitempty"`          // of an import

	// MovedTo is NAMESPACE:KEY of an imported copy of the secret that a purge removes. A restore from backups of both
	// sides of the purge then keeps the secret. It needs IfUnchangedSince and the verb history on the copy, and no batch takes it.
	MovedTo string `json:"moved_to,omitempty"`

	// IfUnchangedSince is the Position of a read, as text. A write with it is refused if anything of the secret
	// has changed since, or if the log was rebuilt. Unlike IfVersion, it also notices another secret under the same name.
	// It needs records of level 7, or of level 6 for a delete, for a purge and with SyncMark.
	IfUnchangedSince string `json:"if_unchanged_since,omitempty"`

	// SyncMark makes an import, destroy, purge or set_metadata of a batch a step in keeping a copy of a secret elsewhere. It is a
	// text of the importer's choice, which the secret keeps until any write without one. Only a secret that has a mark, or
	// does not exist, takes such a step. It may have IfUnchangedSince, and needs the verb import and records of level 6.
	SyncMark string `json:"sync_mark,omitempty"`
}

// HasValue reports whether the operation stores a value.
func (o Op) HasValue() bool {
	if o.Kind == OpImport {
		return o.Import != nil && !o.Import.Destroyed && !o.Import.Amend
	}
	return o.Kind == OpCreate || o.Kind == OpUpdate || o.Kind == OpPut
}

// AppendWithValue appends the JSON of v with its value as
// one more field, "value" in base64, unless that is the zero Secret. Only the result holds the value: a buffer
// that was too small is wiped, and the caller wipes the result after use. A few
// more bytes always fit, such as the end of an array.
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

// AppendList appends a JSON array, each item as AppendWithValue does. One more byte always fits.
func AppendList[T Op | Found | Reference](b []byte, list []T, value func(T) Secret) []byte {
	b = append(b, '[')
	for _, v := range list {
		b = append(AppendWithValue(b, v, value(v)), ',')
	}
	return append(bytes.TrimSuffix(b, []byte(",")), ']')
}

// Consistency of a read.
type Consistency string

// The consistencies. The empty one is Strict.
const (
	Strict Consistency = "strict" // linearizable
	Index  Consistency = "index"  // up to the log's end as one broker tells it
	Local  Consistency = "local"  // the node's own state; neither log nor other nodes are asked
)

// ReadOptions say which version of a secret to read, and how fresh it must be.
// The zero value is the newest version, strictly.
type ReadOptions struct {
	Version     uint64    // 0 = not by number
	At          time.Time // the version valid then; zero = not by time. Excludes Version
	Consistency Consistency
	MinPosition *Position // wait until the node has applied this, then read locally
}

// Check refuses options that contradict each other.
func (o ReadOptions) Check() error {
	if o.Version > 0 && !o.At.IsZero() {
		return Invalid("at", "excludes version: give one of the two")
	}
	return nil
}

// ListOptions say which names of a namespace to list, or which namespaces.
type ListOptions struct {
	Prefix      string // of keys; of namespaces: in whole segments
	After       string // Names.Next of the page before
	Limit       int    // 1 to MaxList; 0 = DefaultList
	Deleted     bool   // also secrets that are not live; namespaces that have no others
	Consistency Consistency
	MinPosition *Position // as in ReadOptions

	Labels    Labels    // only secrets that match these
	ExpiresBy time.Time // only secrets that expire or are due by then, also expired ones that are not deleted; zero = all
	SyncMarks bool      // secrets come with Changed and SyncMark; with Deleted, purged ones count too

	LastChange bool // secrets on which the caller has the verb history come with it; it needs nodes of release 0.5
}

// Page sizes of a list.
const (
	DefaultList = 100
	MaxList     = 1000
)

// What the answer to a .env file has beside its template.
const (
	AnswerRendered = "rendered" // the file with its values
	AnswerValues   = "values"   // the value of each reference
	AnswerNothing  = "nothing"  // no value is read, except to compare it
)

// EnvRequest has the enc()s of a .env file stored and its secret()s read: all or none.
type EnvRequest struct {
	Text        []byte
	Values      []Op      // plaintexts of enc(): Key, Value, IfVersion, JSON, Expires, Due and Metadata count
	Update      bool      // an enc() may change a secret that exists
	DryRun      bool      // nothing is stored, and faults of references are part of the answer
	Answer      string    // "" = AnswerRendered
	Dialect     string    // for that; "" = smart
	At          time.Time // for each secret() that names no version or time; zero = now
	Consistency Consistency
}

// Setting is a change of what holds for the whole cluster, such as a token. An administrator
// signs it; whoever passes it on cannot change it.
type Setting struct {
	Type      string `json:"type"`
	ID        string `json:"id"`
	Revision  uint64 `json:"revision"`        // one above the last of this id, so 1 makes it
	Value     []byte `json:"value,omitempty"` // none: the item is removed for good
	Author    string `json:"author"`          // the id of the administrator's token
	Signature []byte `json:"signature"`
}

// SettingScope is what settings are signed for. Anybody may know it.
type SettingScope struct {
	Cluster string `json:"cluster"` // its id, for a revocation
	Config  string `json:"config"`  // the id of its CONFIG in force, for a new token

	// Practice means that the cluster was restored for practice. Sign nothing for it: the live cluster could accept that.
	Practice bool `json:"practice,omitempty"`
}

// CommandExporter names what the signature of a command takes from its TLS connection (RFC 8446,
// 7.5). So nobody can send the command again on another one.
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
