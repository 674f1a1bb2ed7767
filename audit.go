package dsv

import (
	"slices"
	"strings"
	"time"
)

// AuditOp says what an event of the audit log is about. Later versions may add operations.
type AuditOp string

// The operations of the audit log.
const (
	AuditRead      AuditOp = "read"     // of a value
	AuditCompare   AuditOp = "compare"  // a write fetched the value to see whether it changes; the caller did not get it
	AuditMetadata  AuditOp = "metadata" // a read of a secret's metadata or history, without a value
	AuditList      AuditOp = "list"
	AuditWatch     AuditOp = "watch"
	AuditCreate    AuditOp = "create"
	AuditUpdate    AuditOp = "update"
	AuditPut       AuditOp = "put"
	AuditDelete    AuditOp = "delete"
	AuditUndelete  AuditOp = "undelete"
	AuditDestroy   AuditOp = "destroy"
	AuditPurge     AuditOp = "purge"
	AuditImport    AuditOp = "import"
	AuditConfigure AuditOp = "configure" // a change of labels or limits
	AuditLogin     AuditOp = "login"
	AuditAdmin     AuditOp = "admin"   // a signed setting or command
	AuditQuery     AuditOp = "audit"   // a read of the audit log
	AuditBackup    AuditOp = "backup"  // a node served a backup
	AuditRepair    AuditOp = "repair"  // a node helped another to repair its shards
	AuditUnseal    AuditOp = "unseal"  // a key custodian gave a share
	AuditStart     AuditOp = "start"   // a node began to write audit records
	AuditStop      AuditOp = "stop"    // a node stopped cleanly
	AuditRequest   AuditOp = "request" // any other request; the detail names its route
)

// AuditOps returns all operations that this version records.
func AuditOps() []AuditOp {
	return []AuditOp{
		AuditRead, AuditCompare, AuditMetadata, AuditList, AuditWatch,
		AuditCreate, AuditUpdate, AuditPut, AuditDelete, AuditUndelete, AuditDestroy,
		AuditPurge, AuditImport, AuditConfigure,
		AuditLogin, AuditAdmin, AuditQuery, AuditBackup, AuditRepair, AuditUnseal, AuditStart, AuditStop, AuditRequest,
	}
}

// The outcome of an event is AuditOK, AuditSuperseded or the [Code] of an error.
const (
	AuditOK = "ok"
	// AuditSuperseded means that the gateway, which is the node that served the request, fetched shards of a version
	// and then learned of a newer one.
	AuditSuperseded = "superseded"
	// AuditFailed is for filters only. It matches every outcome but AuditOK.
	AuditFailed = "failed"
)

// The marks of a read that only the holders of its shards have recorded, and not its gateway.
const (
	// AuditUnreported means that the gateway answered the query, and has no audit record of the fetch.
	AuditUnreported = "unreported"
	// AuditGatewaySilent means that the gateway did not answer the query, or is a former member whose audit records
	// nobody has.
	AuditGatewaySilent = "gateway_silent"
	// AuditGatewayGap means that the gateway's audit records of that time are gone: see AuditCoverage.Gaps.
	AuditGatewayGap = "gateway_gap"
)

// AuditFilter selects events. The zero filter selects all that the caller may see.
type AuditFilter struct {
	Namespace string // this namespace and those below it; with Key, only this one
	Key       string // needs Namespace
	Caller    string // an id such as "token:0123456789abcdef", or the name of a token or login
	Operation AuditOp
	Outcome   string
	Since     time.Time // counts from the beginning of its minute; merged repetitions match if their last one does
	Until     time.Time // exclusive
}

// Check returns a KindInvalid error if the filter is malformed.
func (f AuditFilter) Check() error {
	if f.Namespace != "" || f.Key != "" {
		if _, err := ParseNamespace(f.Namespace); err != nil {
			return err
		}
	}
	if f.Key != "" {
		if _, err := ParseKey(f.Key); err != nil {
			return err
		}
	}
	switch {
	case len(f.Caller) > 256 || strings.ToValidUTF8(f.Caller, "") != f.Caller:
		return Invalid("caller", "must be UTF-8 text of at most 256 bytes")
	case f.Operation != "" && !slices.Contains(AuditOps(), f.Operation):
		var names []string
		for _, op := range AuditOps() {
			names = append(names, string(op))
		}
		return Invalid("operation", "must be one of "+strings.Join(names, ", "))
	case len(f.Outcome) > 64 || strings.Trim(f.Outcome, "abcdefghijklmnopqrstuvwxyz_") != "":
		return Invalid("outcome", "must be ok, failed, or an error code such as denied")
	case !f.Until.IsZero() && !f.Since.Before(f.Until):
		return Invalid("until", "must be later than since")
	}
	return nil
}

// AuditFacts are the fields that events and audit records have in common.
type AuditFacts struct {
	Time       Time    `json:"time"`  // of the first occurrence
	Last       Time    `json:"last"`  // of the last one: in the same minute, or for a busy reader the same week
	Count      uint64  `json:"count"` // of occurrences
	Operation  AuditOp `json:"operation"`
	Outcome    string  `json:"outcome"`
	Caller     string  `json:"caller,omitempty"` // empty if nobody was authenticated
	CallerName string  `json:"caller_name,omitempty"`
	Namespace  string  `json:"namespace,omitempty"`
	Key        string  `json:"key,omitempty"`
	Version    uint64  `json:"version,omitempty"`
	Gateway    NodeID  `json:"gateway"`
	Address    string  `json:"address,omitempty"`    // of the client, as the gateway saw it
	RequestID  string  `json:"request_id,omitempty"` // of the first occurrence
	Detail     string  `json:"detail,omitempty"`
	// Summed means that the caller exceeded its budget of audit records, so only a count was kept. The count may
	// concern any secret of Namespace, or any secret at all if Namespace is empty.
	Summed bool `json:"summed,omitempty"`
	// Replica tells apart the programs that log in as one caller, such as the pods of a service account. It is set from
	// format level 8 on, if the JWT of the login shows it.
	Replica string `json:"replica,omitempty"`
	// Before and After describe what a change of access has replaced, and by what. Before is empty for a creation, and
	// After for a revocation or deletion.
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}

// AuditLogNode takes the place of the node in the event of a change that the operator has signed. Such a change may go
// straight to Kafka, so its event comes from the history of access. No node can have this name.
const AuditLogNode NodeID = "(log)"

// AuditEvent joins the audit records of all nodes about one action and its repetitions.
type AuditEvent struct {
	AuditFacts
	Holders []NodeID `json:"holders,omitempty"` // the nodes that gave a shard
	Mark    string   `json:"mark,omitempty"`    // AuditUnreported, AuditGatewaySilent or AuditGatewayGap
}

// AuditCoverage says what the result of a query may lack.
type AuditCoverage struct {
	// Complete means that the audit log has no gap in the time that the answer covers. Otherwise Gaps lists them.
	Complete bool `json:"complete"`
	// ReadsComplete means that every read of a value in that time appears, since fewer than k nodes lack their audit
	// records.
	ReadsComplete bool       `json:"reads_complete"`
	Gaps          []AuditGap `json:"gaps"`

	Silent  []NodeID `json:"silent"`  // members that did not answer
	Damaged []NodeID `json:"damaged"` // members that could not read some of their audit records
	// CompleteSince is the time since which no audit record is missing. It is zero if any member is Silent or Damaged.
	CompleteSince Time `json:"complete_since"`
	// ReadsCompleteSince is the time since which fewer than k members lack audit records, so that every read of a value
	// appears. It is zero if there is no such time.
	ReadsCompleteSince Time `json:"reads_complete_since"`
}

// AuditGap is a period for which audit records of a node are missing.
type AuditGap struct {
	Node  NodeID `json:"node"`
	Kind  string `json:"kind"`  // AuditEnded, AuditLost, AuditExpired, AuditChanged, AuditSilent, AuditUnrecorded or AuditMoved
	From  Time   `json:"from"`  // zero if it is not known how far back the gap reaches
	Until Time   `json:"until"` // zero if it lasts until now
}

// Cause says why the records are missing, for display.
func (g AuditGap) Cause() string {
	switch g.Kind {
	case AuditEnded:
		return "a disk was lost or reverted to an older copy, or the cluster was restored"
	case AuditLost:
		return "they were dropped early"
	case AuditExpired:
		return "they have expired (audit.keep)"
	case AuditChanged:
		return "some are damaged"
	case AuditSilent:
		return "it does not answer"
	case AuditUnrecorded:
		return "it could not write its audit log"
	}
	return g.Kind
}

// AuditEvents is one page of events, the newest first. A page may be short, or empty, and still have a next one.
type AuditEvents struct {
	Events []AuditEvent `json:"events"`
	Next   string       `json:"next,omitempty"` // continues the list; empty on the last page
	// IsToken means that the filter's Caller is a token, which may be revoked or never used. It is set only for those
	// who may audit all namespaces.
	IsToken bool `json:"is_token,omitempty"`
	AuditCoverage
}

// AuditGrouping says what one [AuditUse] sums up.
type AuditGrouping string

// The groupings.
const (
	AuditByCaller AuditGrouping = "caller" // the reads of one version by one caller
	AuditBySecret AuditGrouping = "secret" // all reads of one secret

	// AuditByExposure is AuditByCaller with the versions that each caller has written.
	AuditByExposure AuditGrouping = "exposure"
)

// AuditUse sums up reads of a value.
type AuditUse struct {
	Namespace  string `json:"namespace,omitempty"`
	Key        string `json:"key,omitempty"`
	Version    uint64 `json:"version,omitempty"`
	State      string `json:"state,omitempty"` // of that version now, such as VersionCurrent; empty if unknown
	Caller     string `json:"caller,omitempty"`
	CallerName string `json:"caller_name,omitempty"`
	First      Time   `json:"first"`
	Last       Time   `json:"last"`
	Count      uint64 `json:"count"`
	Summed     bool   `json:"summed,omitempty"` // see AuditFacts
	Mark       string `json:"mark,omitempty"`   // see AuditEvent
	// Other counts the fetches that their gateways report as comparisons or failures. Only a gateway can know that the
	// caller got no value. If Count is 0, First and Last refer to these fetches. AuditBySecret leaves them out.
	Other uint64 `json:"other_fetches,omitempty"`
	// MovedTo is NAMESPACE:KEY of the secret that has the version now, and State is its state there. Both are empty
	// if it has moved to a name that the caller may not audit.
	MovedTo string `json:"moved_to,omitempty"`
	// Written is when the caller stored or imported this version, with AuditByExposure. If it has never fetched the
	// version, Count is 0, and First and Last are this time too.
	Written Time `json:"written,omitzero"`
	// Replica is as in AuditFacts. Only an [AuditReader] has one.
	Replica string `json:"replica,omitempty"`
}

// AuditReads says who has read what, sorted by secret, version and caller.
type AuditReads struct {
	Reads []AuditUse `json:"reads"`
	AuditCoverage
}

// The roles in which a node writes an audit record.
const (
	AuditGateway = "gateway" // it served the request
	AuditHolder  = "holder"  // it gave a shard to the gateway
)

// AuditRecord is one audit record of one node. A read has one from its gateway, and one from each holder that gave a
// shard.
type AuditRecord struct {
	ID       string `json:"id"` // the same in every export, and unique
	Node     NodeID `json:"node"`
	Sequence uint64 `json:"sequence"` // in the node's audit chain
	Role     string `json:"role"`
	Repeats  uint64 `json:"repeats,omitempty"` // the sequence of the record whose further occurrences this one counts
	AuditFacts
}

// AuditRecords is one page of an export.
type AuditRecords struct {
	Records []AuditRecord  `json:"records"`
	Cursor  string         `json:"cursor"` // continues the export, at any node and at any later time
	More    bool           `json:"more"`   // further records are waiting
	Silent  []NodeID       `json:"silent"` // members whose records will follow when they answer
	Gaps    []AuditProblem `json:"gaps"`   // records that were lost before they could be exported
}

// The kinds of an [AuditProblem] and of an [AuditGap].
const (
	AuditChanged = "changed" // records are not as they were written
	AuditLost    = "lost"    // records are gone although they are younger than audit.keep
	AuditEnded   = "ended"   // an audit chain has ended or was rolled back, and its last records may be gone
	AuditExpired = "expired" // records were older than audit.keep; only for gaps
	AuditSilent  = "silent"  // the node did not answer

	AuditUnrecorded = "unrecorded" // the node served requests while it could not write its records
	AuditMoved      = "moved"      // a secret had a name that the caller may not audit; only for gaps, which then have no node
)

// AuditProblem is one thing that is wrong with a node's audit records.
type AuditProblem struct {
	Node   NodeID `json:"node"`
	Kind   string `json:"kind"`
	Time   Time   `json:"time"` // of the newest record that is known to be concerned; zero if unknown
	Detail string `json:"detail"`
}

// AuditChain is the result of verifying the audit records of one node, which are linked by hashes.
type AuditChain struct {
	Node      NodeID         `json:"node"`
	Records   uint64         `json:"records"`   // how many were read
	Since     Time           `json:"since"`     // since when the node has kept its records
	Witnesses []NodeID       `json:"witnesses"` // members that keep a signed hash (head) which matches the chain
	Problems  []AuditProblem `json:"problems"`
}

// AuditChains has the audit chain of each member, and of each former member whose records or heads are still kept.
type AuditChains struct {
	Chains []AuditChain `json:"chains"`
}
