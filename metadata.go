package dsv

// MaxTTLSeconds is the longest time to live of a version: 100 years.
const MaxTTLSeconds = 100 * 365 * 24 * 3600

// Limits govern the writes to a secret, or to all secrets in and below a namespace. The zero value limits nothing.
// Where several apply, the greatest MaxVersions and the shortest TTLSeconds count, and any CASRequired or NoDestroy.
type Limits struct {
	MaxVersions int64 `json:"max_versions"` // a write destroys all but the newest so many versions; 0 = not set
	TTLSeconds  int64 `json:"ttl_seconds"`  // a new version expires after this time at the latest; 0 = not set
	CASRequired bool  `json:"cas_required"` // an update or put must have IfVersion or IfLastVersion

	// NoDestroy locks a namespace: destroys and purges are refused, and MaxVersions trims nothing. A secret only inherits it.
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
	OldestVersion uint64 `json:"oldest_version"`      // the first that MaxVersions has left; 0 before it has taken any
	Importing     bool   `json:"importing,omitempty"` // an import has begun, and its last version is not in
	Created       Time   `json:"created"`
	Updated       Time   `json:"updated"`             // when it was last written, deleted, undeleted, labeled or limited
	Due           Time   `json:"due,omitzero"`        // of its last version, unless it is deleted
	SyncMark      string `json:"sync_mark,omitempty"` // as in Op

	Position Position `json:"-"`
	Level    uint32   `json:"-"` // of the records that are in force for it; 0 if the node is too old to tell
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

// LimitsChange sets the fields of Limits that are not nil. To change MaxVersions or NoDestroy, a caller needs the verb destroy.
type LimitsChange struct {
	MaxVersions *int64 `json:"max_versions,omitempty"`
	TTLSeconds  *int64 `json:"ttl_seconds,omitempty"`
	CASRequired *bool  `json:"cas_required,omitempty"`
	NoDestroy   *bool  `json:"no_destroy,omitempty"` // only of a namespace; it needs records of level 7

	// SyncMark is for the limits of a namespace what Op.SyncMark is for a secret. It needs records of level 7.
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
)

// ImportedVersion is a version that was written elsewhere. Versions are imported in order, from 1 on.
// A time that is out of order or lies ahead is moved to the nearest one that is not.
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
	Skipped     uint64     `json:"skipped,omitempty"` // so many versions just before it are unknown, and come as destroyed
	Last        bool       `json:"last,omitempty"`    // it ends the import

	// Amend changes a version that is in already, and needs Last and Op.SyncMark. Intervals begins with the newest one
	// that it has. Only those, DeletedAt, DeletedBy, Exposure, Op.Expires and Op.Due are taken over.
	Amend bool `json:"amend,omitempty"`

	Exposure Exposure `json:"exposure,omitempty"` // as in Version; it needs records of level 7
}
