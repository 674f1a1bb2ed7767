package dsv

import "time"

// States of a cluster.
const (
	Healthy     = "healthy"
	Degraded    = "degraded"    // it serves everything, but tolerates fewer failures than it should
	ReadOnly    = "read-only"   // some secrets have fewer than w holders that answer, or the log does not answer
	KeyAtRisk   = "key-at-risk" // a node's root key has no spare keeper: after one restart, only key custodians can unseal that node
	Unavailable = "unavailable" // some secrets have fewer than k holders that answer, or that have their shards
)

// Nobody is the value of MemberStatus.People for a node that no key custodians can unseal.
const Nobody = "nobody"

// Status is the cluster as one node sees it. A count of -1 and a zero time or
// duration are unknown.
type Status struct {
	Cluster  string   `json:"cluster"`
	Node     NodeID   `json:"node"`  // the node that answered
	Store    string   `json:"store"` // the id of its store
	Software string   `json:"software"`
	Level    int      `json:"level"` // the format level, which says what log records the nodes may write
	State    string   `json:"state"` // Healthy, …
	Why      []string `json:"why"`
	Quorum
	Reachable  int               `json:"reachable"` // unsealed members that answer, this node included
	Margin     int               `json:"margin"`    // how many more machines may be lost before a secret cannot be read
	Members    []MemberStatus    `json:"members"`
	Keepers    []KeeperStatus    `json:"keepers"`
	Log        LogStatus         `json:"log"`
	Partitions []PartitionStatus `json:"partitions"`
	Alarms     []string          `json:"alarms"`   // divergence, clock, damaged rows
	Warnings   []string          `json:"warnings"` // what will cause trouble later: certificates that expire, files that a node refuses

	Findings     []Finding     `json:"findings,omitempty"`     // each cause once, the worst first, and its effects after it
	Certificates []Certificate `json:"certificates,omitempty"` // of this node, and of its recent peers
	Backup       BackupStatus  `json:"backup,omitzero"`        // zero from earlier releases

	// Domains has the zones and the shared database servers, with what the loss of each would cost now.
	Domains []Domain `json:"domains,omitempty"`

	Protected Protected `json:"protected,omitempty"`

	// WriteMargin is how many more machines may be lost, with their brokers, before a secret cannot be written. It is
	// negative while writes fail, and nil from a node of release 0.4 or earlier.
	WriteMargin *int `json:"write_margin,omitempty"`

	// UnsealMargin is how many more machines may be lost, with their keepers, before the node that answered needs the
	// key custodians to start. It is negative if it needs them now, and nil from a node of release 0.6 or earlier.
	UnsealMargin *int `json:"unseal_margin,omitempty"`
}

// BackupStatus describes the backups that dsvctl backup has stored. Nodes cannot see whether the files still exist.
type BackupStatus struct {
	Restorable Time   `json:"restorable"` // up to when the newest set that can be restored has all writes; zero if none is known
	MaxAge     Millis `json:"max_age_ms"` // an older set is a finding
}

// Finding is one thing that is wrong with the cluster.
type Finding struct {
	ID       string `json:"id"`       // of its kind, such as "member-down"; the same in every release
	Severity string `json:"severity"` // "notice", "warning", or the state that it causes
	Text     string `json:"text"`
	Runbook  string `json:"runbook"` // the page that says what to do, such as "docs/runbooks/node-down.md"

	Since    Time   `json:"since,omitzero"`      // when the node that answered first saw it
	Next     string `json:"next,omitempty"`      // the one step to take now
	Subject  string `json:"subject,omitempty"`   // what it is about, such as "n4, n5"
	CausedBy string `json:"caused_by,omitempty"` // the ID of the finding of which this one is an effect
	Alarm    bool   `json:"alarm,omitempty"`     // it is among Status.Alarms
}

// Certificate says when a certificate expires.
type Certificate struct {
	Subject string `json:"subject"` // such as "node n1"
	Expires Time   `json:"expires"`
}

// MemberStatus is one node.
type MemberStatus struct {
	Node         NodeID `json:"node"`
	Addr         string `json:"addr"`
	State        string `json:"state"` // alive stopping diskless suspect dead left unknown
	Sealed       bool   `json:"sealed"`
	Software     string `json:"software"`
	Level        int    `json:"level"`    // the highest format level that it understands; 0 if it has not reported one
	Position     int64  `json:"position"` // sum of the offsets applied
	Lag          int64  `json:"lag"`      // log records behind the log's end
	RTT          Millis `json:"rtt_ms"`
	LastSeen     Time   `json:"last_seen"`
	Owns         int    `json:"owns"`     // the number of partitions whose shards it holds
	Inherits     int    `json:"inherits"` // the number of partitions of which it is a learner: it will take over their shards from another member
	Shards       int64  `json:"shards"`
	Holes        int64  `json:"holes"`   // missing shards: versions whose shard it should have and lacks
	Whole        bool   `json:"whole"`   // in sync: it has read the log and checked its disk, and misses no shard
	Stalled      bool   `json:"stalled"` // it acknowledges no writes: it cannot follow the log, or waits until others know of a new store or member
	Staged       int64  `json:"staged"`
	KeyAtRisk    bool   `json:"key_at_risk"`   // see the state KeyAtRisk
	StaleKeepers bool   `json:"stale_keepers"` // its configuration file names other keepers than the active ones
	People       string `json:"people"`        // the key custodians who can unseal it, like "2 of 3, keys 1a2b3c4d5e6f7a8b", or Nobody; "" if not reported
	Keepers      string `json:"keepers"`       // the active keepers, like "2 of k1=a:8410,k2=b:8410,k3=c:8410"; "" if not reported
	Trusts       string `json:"-"`             // the CAs that it trusts; Status.Why reports differences
	KeeperAlarm  bool   `json:"-"`             // a keeper held a share that the node never gave it; see Status.Why
	AuditFailing bool   `json:"-"`             // it cannot write its audit log, and so gives readers no shards; see Status.Why
	Unreadable   int64  `json:"-"`             // missing shards that the holders which answer could not repair; see Status.Alarms
	DiskFree     int64  `json:"disk_free_bytes"`
	DiskFloor    int64  `json:"disk_floor_bytes"` // with less free space the node takes no new shards

	Store       string `json:"store,omitempty"` // its store.driver; "" if not reported
	StoreServer string `json:"-"`               // identifies its database server, if it has one; Status.Warnings reports if many share it
	StoreAway   bool   `json:"-"`               // its database does not answer; see Status.Why

	LastBackup Time `json:"last_backup,omitzero"` // when its newest complete backup began

	// SettingsRevision grows with each change of tokens, roles, issuers and bindings that the member has applied. It is 0
	// if the member has not reported it, and in the status of a node of release 0.5 or earlier.
	SettingsRevision uint64 `json:"settings_revision,omitempty"`

	// RootKey identifies the node's root key. It is set only for the node that answered, from release 0.5 on.
	RootKey string `json:"root_key,omitempty"`

	Stopped []Partition `json:"-"`        // partitions whose shards it does not serve: it no longer reads them, or cannot authorize callers; see Status.Why
	MustRun []string    `json:"must_run"` // why this node may not be stopped now, nor its machine replaced; empty if it may

	Zone             string   `json:"zone,omitempty"`
	DomainsIfStopped []Domain `json:"domains_if_stopped,omitempty"` // what Status.Domains would be while this node is stopped
}

// KeeperStatus is one keeper.
type KeeperStatus struct {
	Keeper     NodeID `json:"keeper"`
	Addr       string `json:"addr"`
	Reachable  bool   `json:"reachable"`
	Holds      bool   `json:"holds"` // it had a valid share of this node's root key when last asked
	Generation uint64 `json:"generation"`
	LastSeen   Time   `json:"last_seen"`
	Problem    string `json:"problem,omitempty"` // completes a sentence that begins with "keeper k1 "
	Trusts     string `json:"-"`                 // the CAs that it trusts; Status.Why reports differences
	Zone       string `json:"zone,omitempty"`
}

// LogStatus describes the Kafka log.
type LogStatus struct {
	Brokers    []string `json:"brokers"`
	Available  bool     `json:"available"`
	Good       bool     `json:"good"`
	OldestWait Millis   `json:"oldest_wait_ms"`
	Void       uint64   `json:"void"`    // log records that had no effect: duplicates, late ones, or unauthenticated ones
	Records    int64    `json:"records"` // how many records are in the log and applied by this node

	// RestsOnService lists the guarantees that depend on a managed Kafka, because that service fixes settings of the
	// topics.
	RestsOnService []string `json:"rests_on_service,omitempty"`

	// Disks lists the disks of the brokers that report them.
	Disks []BrokerDisk `json:"disks,omitempty"`
}

// BrokerDisk is the disk of a Kafka broker, as the broker last reported it.
type BrokerDisk struct {
	Broker int32  `json:"broker"` // its id in Kafka
	Host   string `json:"host"`
	Free   int64  `json:"free_bytes"`
	Size   int64  `json:"size_bytes"`
}

// PartitionStatus is one partition of the log on the node that answered.
type PartitionStatus struct {
	Partition Partition `json:"partition"`
	Begin     int64     `json:"begin"`   // offset of the oldest record in the log, as last reported; earlier ones are deleted
	Applied   int64     `json:"applied"` // offset of the newest record applied
	End       int64     `json:"end"`     // offset that the next record will have
	T         Time      `json:"t"`       // log clock
	Digest    string    `json:"digest"`
	Diverged  string    `json:"diverged,omitempty"` // why the node has stopped this partition

	// Pending counts the transactions that are staged on the node and not decided yet.
	Pending int `json:"pending"`
}

// Millis is a duration in milliseconds.
type Millis float64

// MillisOf converts a duration.
func MillisOf(d time.Duration) Millis { return Millis(d) / Millis(time.Millisecond) }

// Shards lists the nodes that hold a shard of each version of a secret that is not destroyed.
type Shards struct {
	Namespace string          `json:"namespace"`
	Key       string          `json:"key"`
	Versions  []VersionShards `json:"versions"`
}

// VersionShards is one version with its holders.
type VersionShards struct {
	Version  uint64        `json:"version"`
	ShareSet string        `json:"share_set"`
	Holders  []HolderShard `json:"holders"`
}

// HolderShard is the state that one holder reports for its shard.
type HolderShard struct {
	Node  NodeID `json:"node"`
	Rank  int    `json:"rank"`
	State string `json:"state"` // good missing damaged silent not-asked
}

// Kinds of failure domains.
const (
	DomainZone     = "zone"     // The configuration names it.
	DomainDatabase = "database" // It is a server with the stores of several nodes.
)

// What the loss of a failure domain can cost.
const (
	CostWrites     = "writes"      // Some secrets cannot be written while the domain is down.
	CostReads      = "reads"       // Some secrets cannot be read while it is down.
	CostUnsealing  = "unsealing"   // A node that restarts meanwhile needs the key custodians.
	CostRecentData = "recent-data" // Acknowledged writes that have not reached all holders can be lost with its disks.
	CostData       = "data"        // Secrets of any age can be lost with its disks.
)

// What a failure domain can expose to whoever controls it.
const (
	ExposesSecrets  = "secrets"   // It holds k shards of some secrets.
	ExposesRootKeys = "root-keys" // It has enough keepers to unseal a node.
)

// Domain is a failure domain: nodes and keepers that may fail together. Its costs leave out Kafka's brokers.
type Domain struct {
	Kind    string   `json:"kind"` // DomainZone or DomainDatabase
	Name    string   `json:"name"`
	Nodes   []NodeID `json:"nodes,omitempty"`
	Keepers []NodeID `json:"keepers,omitempty"`
	Shards  int      `json:"shards"`  // the most that it holds of one version
	Costs   []string `json:"costs"`   // CostWrites, …; empty if the cluster can do without the domain
	Exposes []string `json:"exposes"` // ExposesSecrets, ExposesRootKeys
}

// StoreReport is the outcome of a reload, in which a node compares the settings in its memory, and their indexes, with
// those in its store. The node has corrected all differences.
type StoreReport struct {
	Node   NodeID `json:"node"`
	Reload uint64 `json:"reload"` // The number of the reload since the node's start.
	Done   bool   `json:"done"`   // While it is false, the fields below are not set.

	Settings    int     `json:"settings"` // How many were read.
	Revision    uint64  `json:"revision"` // The revision of those settings.
	Differences int     `json:"differences"`
	Drift       []Drift `json:"drift,omitempty"` // The first 1,000 differences.
	Took        Millis  `json:"took_ms"`
	Next        Time    `json:"next,omitzero"` // When the node reloads again by itself.
}

// Drift is one setting in which a node's memory or index differed from its store.
type Drift struct {
	Kind DriftKind `json:"kind"`
	Type string    `json:"type"` // The type of the setting, such as "token".
	ID   string    `json:"id"`
}

// DriftKind says how a setting differed.
type DriftKind string

// The kinds of drift.
const (
	DriftMissing DriftKind = "missing" // Only the store had the setting.
	DriftExtra   DriftKind = "extra"   // Only the memory had it.
	DriftChanged DriftKind = "changed" // Both had it, with different contents.
	DriftIndex   DriftKind = "index"   // Its index rows were wrong.
)
