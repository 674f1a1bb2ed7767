package dsv

import "time"

// Time is an instant in the format of requests and responses: RFC 3339, UTC, with microseconds. The zero Time is null
// in JSON.
type Time struct{ time.Time }

const timeLayout = "2006-01-02T15:04:05.000000Z"

// TimeOf converts microseconds since 1970, as the log's clocks count them, to a Time. 0 gives the zero Time.
func TimeOf(micros int64) Time {
	if micros == 0 {
		return Time{}
	}
	const last = 253402300799 * MicrosPerSecond // the end of the year 9999, the latest time in RFC 3339
	return Time{time.UnixMicro(min(micros, last)).UTC()}
}

// MarshalJSON writes the time, null for zero.
func (t Time) MarshalJSON() ([]byte, error) {
	if t.IsZero() {
		return []byte("null"), nil
	}
	return []byte(`"` + t.String() + `"`), nil
}

// String is the time as in JSON, without quotes; "" for zero.
func (t Time) String() string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(timeLayout)
}

// Interval is a period in which a version was current, from From up to but excluding To. A zero To means that it has
// not ended.
type Interval struct {
	From        Time   `json:"valid_from"`
	To          Time   `json:"valid_to"`
	UndeletedBy string `json:"undeleted_by,omitempty"` // who began it by an undelete
	DeletedBy   string `json:"deleted_by,omitempty"`   // who ended it by a delete or destroy
}

// Written is the result of a write.
type Written struct {
	Namespace       string `json:"namespace,omitempty"`
	Key             string `json:"key,omitempty"`
	Version         uint64 `json:"version"`
	ValidFrom       Time   `json:"valid_from"`          // start of the interval that this write opened
	PreviousValidTo Time   `json:"previous_valid_to"`   // end of the interval that a delete or destroy closed
	Unchanged       bool   `json:"unchanged,omitempty"` // the value was current already
	Operation       string `json:"operation,omitempty"`
	// Position is the offset in the log at which the write was decided. Pass it as ReadOptions.MinPosition to read your
	// own write on any node.
	Position Position `json:"-"`

	Expires Time   `json:"expires,omitzero"` // of the version that was written or undeleted
	Labels  Labels `json:"labels,omitzero"`  // of the secret; not in a batch

	Due      Time     `json:"due,omitzero"`      // of the version that was written, undeleted or given a due date
	Replaced Replaced `json:"replaced,omitzero"` // of a write of a value
}

// Replaced holds the attributes of the version that a write has replaced. The new version does not take them over.
type Replaced struct {
	JSON    bool `json:"json,omitempty"`
	Expires Time `json:"expires,omitzero"`
	Due     Time `json:"due,omitzero"`

	Moved bool `json:"moved,omitempty"` // the earlier secret of this name was moved away, so the write has created a new one
}

// BatchResult has the results of a batch in the order of its operations: Written for writes, Found for gets.
type BatchResult struct {
	Written  []Written
	Found    []Found
	Position Position
}

// States of a version.
const (
	VersionCurrent   = "current"
	VersionPast      = "past"
	VersionDestroyed = "destroyed"
)

// Version describes one version without its value.
type Version struct {
	Version     uint64     `json:"version"`
	State       string     `json:"state"`     // VersionCurrent, …
	Intervals   []Interval `json:"intervals"` // ascending
	RequestedAt Time       `json:"requested_at"`
	Author      string     `json:"author"`
	PaddedSize  int        `json:"padded_size"` // bytes; the value is not longer
	DestroyedBy string     `json:"destroyed_by,omitempty"`
	DestroyedAt Time       `json:"destroyed_at,omitzero"`

	JSON       bool   `json:"json,omitempty"`      // as in Op
	Expires    Time   `json:"expires,omitzero"`    // from then on, the version is not current
	Due        Time   `json:"due,omitzero"`        // as in Op
	DeletedAt  Time   `json:"deleted_at,omitzero"` // since then, OpDeleteVersions hides its value
	DeletedBy  string `json:"deleted_by,omitempty"`
	ImportedAt Time   `json:"imported_at,omitzero"` // times and authors before this are as the importer gave them
	ImportedBy string `json:"imported_by,omitempty"`
	Stolen     bool   `json:"stolen,omitempty"` // the version is exposed by compromised nodes, as in Name

	Exposure Exposure `json:"exposure,omitempty"` // set with Stolen

	// WasStolen is Stolen for a destroyed version: compromised nodes would expose it if it still existed.
	WasStolen bool `json:"was_stolen,omitempty"`
}

// History is every version of a secret, ascending.
type History struct {
	Namespace string            `json:"namespace"`
	Key       string            `json:"key"`
	Versions  []Version         `json:"versions"`
	Authors   map[string]string `json:"authors,omitempty"` // the token name of each author, even if the token was revoked
	Position  Position          `json:"-"`

	// PurgedStolen says that compromised nodes would expose a version that this name had before a purge or a move.
	PurgedStolen bool `json:"purged_stolen,omitempty"`
}

// Found is the result of a read: one version, and its interval that matches the request. Value is empty if the read
// only checked for existence.
type Found struct {
	Namespace   string `json:"namespace"`
	Key         string `json:"key"`
	Version     uint64 `json:"version"`
	Value       Secret `json:"-"` // see AppendWithValue
	ValidFrom   Time   `json:"valid_from"`
	ValidTo     Time   `json:"valid_to"`
	RequestedAt Time   `json:"requested_at"`
	Author      string `json:"author"`
	PaddedSize  int    `json:"padded_size"`
	State       string `json:"state"`               // VersionCurrent, …
	NotFinal    bool   `json:"not_final,omitempty"` // the log's clock has not passed the requested time, so the result may still change

	Position Position      `json:"-"`
	Lag      time.Duration `json:"-"` // how far the node is behind the log, for local reads

	JSON    bool   `json:"json,omitempty"`   // as in Op
	Expires Time   `json:"expires,omitzero"` // as in Version
	Labels  Labels `json:"labels,omitzero"`  // of the secret, as they are now; not in a batch
	Due     Time   `json:"due,omitzero"`     // as in Op

	// TTLSeconds is the limit that has set Expires, or 0 if no limit has. Such an expiry does not belong to the value:
	// leave it out of the next write, which then gets the full time to live again.
	TTLSeconds int64 `json:"ttl_seconds,omitempty"`
}

// Name is one secret of a list.
type Name struct {
	Namespace string `json:"namespace,omitempty"` // only in a list of several
	Key       string `json:"key"`
	Version   uint64 `json:"version"`
	Deleted   bool   `json:"deleted,omitempty"`
	Stolen    bool   `json:"stolen,omitempty"` // attackers have at least k-1 of its shards from compromised nodes, so it needs a new value

	Expires Time   `json:"expires,omitzero"` // of its last version; with Deleted, it has expired
	Labels  Labels `json:"labels,omitzero"`  // not in Changes
	Due     Time   `json:"due,omitzero"`     // of its last version, unless it was deleted

	// These come with ListOptions.SyncMarks.
	Changed  int64  `json:"changed,omitempty"`   // the offset in the log of its newest change of any kind
	SyncMark string `json:"sync_mark,omitempty"` // as in Op
	Purged   bool   `json:"purged,omitempty"`    // it was purged or moved away, and only its name is left

	LastChange LastChange `json:"last_change,omitzero"` // with ListOptions.LastChange, and in TreeChanges

	// These come with ListOptions.History. History is nil for a secret without a version.
	History  *History  `json:"history,omitempty"`
	Metadata *Metadata `json:"metadata,omitempty"`
}

// Names is one page of a list, in byte order.
type Names struct {
	Namespace string        `json:"namespace"`
	Names     []Name        `json:"names"`
	Next      string        `json:"next,omitempty"` // ListOptions.After of the next page; "" = this is the last
	Position  Position      `json:"-"`
	Lag       time.Duration `json:"-"`
	Level     uint32        `json:"-"` // with ListOptions.History: as in Metadata

	// Moves comes with ListOptions.SyncMarks. It has the new names that the caller may see.
	Moves []Move `json:"moves,omitempty"`
}

// Namespaces is one page of a list of namespaces, in byte order.
type Namespaces struct {
	Namespaces []string `json:"namespaces"`
	Next       string   `json:"next,omitempty"` // as in Names
}

// Changes are the secrets of a namespace that have changed, each once and as it is now, in the
// order of their newest changes.
type Changes struct {
	Changes  []Name   `json:"changes"`
	Position Position `json:"-"`              // where the next call continues
	AsOf     Time     `json:"as_of,omitzero"` // expiries up to this instant are reported
}

// TreeChanges are the secrets in and below a namespace that have changed, each once and as it is now. Those of one
// namespace are in the order of their newest changes. A caller with the right history gets that
// change as LastChange, unless the history names no author for it, as for labels, limits and an expiry.
type TreeChanges struct {
	Changes []Name `json:"changes"`
	Cursor  string `json:"cursor"` // where the next call continues, at any node
}

// States of a reference in a .env file. One with a fault has the fault's Code instead.
const (
	RefFound   = "ok"      // secret(): it exists, or the file stores it
	RefDefault = "default" // secret(): it does not exist, and has a default
	RefNew     = "new"     // enc(): it is created
	RefSame    = "same"    // enc(): it has this value already
	RefChanged = "changed" // enc(): it gets a new version
)

// Reference is one secret() or enc() of a .env file, with its result.
type Reference struct {
	Line      int    `json:"line"`
	Reference string `json:"reference"`
	State     string `json:"state"`               // RefFound, …
	Version   uint64 `json:"version,omitempty"`   // that was read or stored
	NotFinal  bool   `json:"not_final,omitempty"` // as in Found
	Value     Secret `json:"-"`                   // with AnswerValues, in the first secret() that names it; before filters

	// These are as in Written, for an enc() that was stored. A secret() that was found has the two dates, too.
	Expires  Time     `json:"expires,omitzero"`
	Due      Time     `json:"due,omitzero"`
	Replaced Replaced `json:"replaced,omitzero"`

	// These are as in Error, for a name that had no value.
	Gone    Gone   `json:"gone,omitempty"`
	MovedTo string `json:"moved_to,omitempty"`
}

// Env is the result of processing a .env file.
type Env struct {
	Template   string      `json:"template"`             // only secret() is left in it
	Rendered   string      `json:"rendered,omitempty"`   // with AnswerRendered
	References []Reference `json:"references,omitempty"` // in the order of the text
	Faults     []Fault     `json:"faults,omitempty"`     // of a dry run

	// Position is the offset of the reads in the request's own namespace. It is zero if there were none.
	Position Position `json:"-"`
}

// States of an operation.
const (
	Pending   = "pending"
	Committed = "committed"
	Rejected  = "rejected"
	Expired   = "expired"
)

// Outcome is the state of an operation, with its results.
type Outcome struct {
	Operation string    `json:"operation"`
	State     string    `json:"state"`          // Pending, …
	Code      Code      `json:"code,omitempty"` // why it was rejected. With Committed, "duplicate": an earlier request under its idempotency key made the write, with its own values
	Results   []Written `json:"results,omitempty"`
	Position  Position  `json:"-"`
}

// Token describes a token. It never has the token itself.
type Token struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	Prefixes  []string `json:"prefixes"`
	Verbs     []string `json:"verbs"`
	Role      string   `json:"role,omitempty"`  // the role, or all Roles with commas between them
	Roles     []string `json:"roles,omitempty"` // in place of prefixes and verbs
	Created   Time     `json:"created"`
	CreatedBy string   `json:"created_by"`
	Expires   Time     `json:"expires"`
	EndToEnd  bool     `json:"end_to_end,omitempty"`

	// DeletedRoles are those of Roles that give the token no rights any more, even if a new role has their name.
	DeletedRoles []string `json:"deleted_roles,omitempty"`
}

// SettingApplied lists the members at which a setting is not in effect yet.
type SettingApplied struct {
	Missing []NodeID `json:"missing"` // members that have not applied it; they do when they are back

	// K is how many members can serve a read by themselves. A revoked token may still be able to read while at least K
	// are Missing. K is 0 in end-to-end mode, where that case is an error.
	K int `json:"k,omitempty"`

	// Full lists those of Missing whose disks are too full to apply it. They refuse all callers until they have room.
	Full []NodeID `json:"full,omitempty"`
	// StopsReads says that too few members are left without those, so that reads fail until they have room.
	StopsReads bool `json:"stops_reads,omitempty"`
}

// Action says what a change did to a secret. A later release may add actions.
type Action string

// The actions.
const (
	ActionCreated   Action = "created"
	ActionUpdated   Action = "updated"
	ActionDeleted   Action = "deleted"
	ActionUndeleted Action = "undeleted"
	ActionHidden    Action = "hidden" // OpDeleteVersions has hidden a version that was not live
	ActionDestroyed Action = "destroyed"
	ActionImported  Action = "imported" // also by a move to this name
	ActionPurged    Action = "purged"
	ActionMoved     Action = "moved" // away from this name
)

// LastChange is the newest change of a secret's last version. Labels, limits and an expiry do not count.
type LastChange struct {
	At         Time   `json:"at"`
	Action     Action `json:"action"`
	Author     string `json:"author,omitempty"`
	AuthorName string `json:"author_name,omitempty"` // of the token or login
}

// HistoryOptions select a page of a [NamespaceHistory].
type HistoryOptions struct {
	Before      time.Time // only earlier changes; zero = all
	Since       time.Time // only changes from then on; zero = all
	Limit       int       // entries, 1 to MaxList; 0 = DefaultHistory
	Consistency Consistency
	MinPosition *Position // as in ReadOptions
}

// DefaultHistory is the usual number of entries on a page.
const DefaultHistory = 20

// NamespaceHistory is one page of the changes of a namespace, newest first.
type NamespaceHistory struct {
	Namespace string         `json:"namespace"`
	Entries   []HistoryEntry `json:"entries"`
	Next      Time           `json:"next,omitzero"` // HistoryOptions.Before of the next page; zero = this is the last
	Position  Position       `json:"-"`
}

// HistoryEntry is what one author has changed at nearly the same time.
type HistoryEntry struct {
	From       Time        `json:"from"`   // of its first change
	To         Time        `json:"to"`     // of its last change
	Before     Time        `json:"before"` // a rollback to this instant undoes the entry and all newer ones
	Author     string      `json:"author,omitempty"`
	AuthorName string      `json:"author_name,omitempty"` // as in LastChange
	Changes    []KeyChange `json:"changes"`               // in byte order of their keys

	Inherits *InheritsChange `json:"inherits,omitempty"` // a change of the namespace's layers, which has no Changes
}

// KeyChange is one change of a [HistoryEntry].
type KeyChange struct {
	Key     string `json:"key"`
	Action  Action `json:"action"`
	Version uint64 `json:"version,omitempty"` // the highest, if the change affected several
}

// RollbackOptions select a page of a [RollbackPlan].
type RollbackOptions struct {
	At          time.Time
	After       string // RollbackPlan.Next of the page before
	Consistency Consistency
	MinPosition *Position // as in ReadOptions
}

// RollbackPlan is one page of the steps that restore a namespace to its state at an earlier time, in byte order of
// their keys.
type RollbackPlan struct {
	Namespace string         `json:"namespace"`
	At        Time           `json:"at"`
	Steps     []RollbackStep `json:"steps"`
	Partial   bool           `json:"partial,omitempty"` // the caller's rules may hide keys, which have no steps
	Next      string         `json:"next,omitempty"`    // as in Names
	Position  Position       `json:"-"`                 // for Op.IfUnchangedSince
}

// RollbackStep says what a rollback does with a key that has changed since that time.
type RollbackStep struct {
	Key     string     `json:"key"`
	Action  StepAction `json:"action"`
	Version uint64     `json:"version,omitempty"` // that was live at the time
	Current uint64     `json:"current,omitempty"` // that is live now

	// Op carries the step out. For StepRestore, the caller must add the value of Version to it.
	Op         *Op  `json:"op,omitempty"`
	PaddedSize int  `json:"padded_size,omitempty"` // of that value
	Compare    bool `json:"compare,omitempty"`     // the step is needless if Current has the same value

	// A step without an Op has a Reason and a Detail. A step with an Op may have a warning as its Detail.
	Reason Obstacle `json:"reason,omitempty"`
	Detail string   `json:"detail,omitempty"` // for display
}

// StepAction is the kind of a [RollbackStep].
type StepAction string

// The kinds of steps.
const (
	StepRestore  StepAction = "restore" // the old value becomes a new version
	StepUndelete StepAction = "undelete"
	StepDelete   StepAction = "delete"
	StepSkip     StepAction = "skip"    // the key stays as it is, and the rollback goes on
	StepBlocked  StepAction = "blocked" // nothing should be written unless the user excludes the key
)

// Obstacle says why a step is skipped or blocked. A later release may add obstacles.
type Obstacle string

// The obstacles.
const (
	ObstacleRotated     Obstacle = "rotated"
	ObstacleDestroyed   Obstacle = "destroyed"
	ObstacleExpired     Obstacle = "expired"
	ObstacleStolen      Obstacle = "stolen" // the old version had shards on compromised nodes
	ObstacleHidden      Obstacle = "hidden"
	ObstacleDenied      Obstacle = "denied"
	ObstaclePurged      Obstacle = "purged"
	ObstacleMoved       Obstacle = "moved"
	ObstacleImported    Obstacle = "imported"
	ObstacleMaxVersions Obstacle = "max_versions"
	ObstacleExpiry      Obstacle = "expiry" // the value is as it was, but its expiry may not be
)
