package hook

import "errors"

// Point names a place before or after a durable action, at which `make failpoints` makes a process fail.
type Point string

// These points follow a write through its gateway.
const (
	BeforePrepare  Point = "before-prepare"
	AmidPrepare    Point = "amid-prepare" // One holder too few for a quorum has been asked.
	AfterPrepare   Point = "after-prepare"
	BeforeAcks     Point = "before-acks"
	AfterAcks      Point = "after-acks"
	BeforeCommit   Point = "before-commit"
	AfterCommit    Point = "after-commit"
	BeforeDecision Point = "before-decision"
	AfterDecision  Point = "after-decision"
	BeforeResponse Point = "before-response" // The detail is the http.ResponseWriter. A drop closes its connection.
	AfterResponse  Point = "after-response"  // The detail and a drop are as for BeforeResponse.
	BeforeAbort    Point = "before-abort"
	AfterAbort     Point = "after-abort"
)

// These points follow the shards of a write through a holder.
const (
	BeforeStore     Point = "before-store"
	BeforeSync      Point = "before-sync" // The detail is the map of the rows that were written.
	BeforeSignature Point = "before-signature"
	AfterSignature  Point = "after-signature"
	BeforeUnstage   Point = "before-unstage" // The holder has received an abort.
	BeforeApply     Point = "before-apply"
	AfterApply      Point = "after-apply"
	BeforeExpire    Point = "before-expire" // Staged transactions can no longer commit, and are to be removed.
	AfterExpire     Point = "after-expire"
	BeforeClear     Point = "before-clear" // The shards of destroyed versions are to be removed.
	AmidClear       Point = "amid-clear"
	BeforeRepair    Point = "before-repair"
	AfterRepair     Point = "after-repair"
	BeforeJoin      Point = "before-join"
	AfterJoin       Point = "after-join"
)

// These points follow a group of two or more writes.
const (
	GroupBeforePrepare   Point = "group-before-prepare"
	GroupAmidPrepare     Point = "group-amid-prepare"
	GroupBeforeStore     Point = "group-before-store"
	GroupBeforeSignature Point = "group-before-signature"
	GroupBeforeCommit    Point = "group-before-commit"
	GroupAfterCommit     Point = "group-after-commit"
	GroupAmidApply       Point = "group-amid-apply"
)

// These points precede the durable actions that all procedures share. The test tells their callers apart by the stack.
const (
	StoreCommit   Point = "store-commit" // The detail is the map of the rows that were written.
	LogAppend     Point = "log-append"
	LogTrim       Point = "log-trim"
	TopicChange   Point = "topic-change"
	FileWrite     Point = "file-write"
	KeeperRequest Point = "keeper-request" // The details are the HTTP method, the keeper, and the size of the share.
)

// ErrDropped is the error of an action that was dropped at a fail point.
var ErrDropped = errors.New("dropped at a fail point")

// FailPoint lets a test exit, panic or sleep at p. If it returns true, the caller drops its action: it skips the
// action, or behaves as if that had failed.
func FailPoint(p Point, details ...any) (drop bool) {
	if Enabled && handlers.FailPoint != nil {
		return handlers.FailPoint(p, details...)
	}
	return false
}
