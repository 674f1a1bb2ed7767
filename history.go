package dsv

import "time"

// Action says what a change did to a secret. A later release may add actions.
type Action string

// The actions.
const (
	ActionCreated   Action = "created"
	ActionUpdated   Action = "updated"
	ActionDeleted   Action = "deleted"
	ActionUndeleted Action = "undeleted"
	ActionHidden    Action = "hidden" // OpDeleteVersions has taken a version that was not live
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
}

// KeyChange is one change of a [HistoryEntry].
type KeyChange struct {
	Key     string `json:"key"`
	Action  Action `json:"action"`
	Version uint64 `json:"version,omitempty"` // the highest, if it took several
}

// RollbackOptions select a page of a [RollbackPlan].
type RollbackOptions struct {
	At          time.Time
	After       string // RollbackPlan.Next of the page before
	Consistency Consistency
	MinPosition *Position // as in ReadOptions
}

// RollbackPlan is one page of the steps that make a namespace as it was at a time, in byte order of their keys.
type RollbackPlan struct {
	Namespace string         `json:"namespace"`
	At        Time           `json:"at"`
	Steps     []RollbackStep `json:"steps"`
	Partial   bool           `json:"partial,omitempty"` // the caller's rules may hide keys, which have no steps
	Next      string         `json:"next,omitempty"`    // as in Names
	Position  Position       `json:"-"`                 // for Op.IfUnchangedSince
}

// RollbackStep says what a rollback does with a key that is not as it was.
type RollbackStep struct {
	Key     string     `json:"key"`
	Action  StepAction `json:"action"`
	Version uint64     `json:"version,omitempty"` // that was live at the time
	Current uint64     `json:"current,omitempty"` // that is live now

	// Op carries the step out. That of StepRestore still needs the value of Version.
	Op         *Op  `json:"op,omitempty"`
	PaddedSize int  `json:"padded_size,omitempty"` // of that value
	Compare    bool `json:"compare,omitempty"`     // the step is needless if Current has the same value

	// A step without an Op has these. One with an Op may have a warning as its Detail.
	Reason Obstacle `json:"reason,omitempty"`
	Detail string   `json:"detail,omitempty"` // for people
}

// StepAction is the kind of a [RollbackStep].
type StepAction string

// The kinds of steps.
const (
	StepRestore  StepAction = "restore" // the old value becomes a new version
	StepUndelete StepAction = "undelete"
	StepDelete   StepAction = "delete"
	StepSkip     StepAction = "skip"    // the key stays as it is, and the rollback goes on
	StepBlocked  StepAction = "blocked" // nothing is to be written unless the user leaves the key out
)

// Obstacle says why a step is skipped or blocked. A later release may add obstacles.
type Obstacle string

// The obstacles.
const (
	ObstacleRotated     Obstacle = "rotated"
	ObstacleDestroyed   Obstacle = "destroyed"
	ObstacleExpired     Obstacle = "expired"
	ObstacleStolen      Obstacle = "stolen"
	ObstacleHidden      Obstacle = "hidden"
	ObstacleDenied      Obstacle = "denied"
	ObstaclePurged      Obstacle = "purged"
	ObstacleMoved       Obstacle = "moved"
	ObstacleImported    Obstacle = "imported"
	ObstacleMaxVersions Obstacle = "max_versions"
	ObstacleExpiry      Obstacle = "expiry" // the value is as it was, but its expiry may not be
)
