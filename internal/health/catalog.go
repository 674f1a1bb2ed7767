package health

// The replica of a node has stopped, or cannot apply the log.
var (
	// ReplicaFailed means that the replica has met an error after which it cannot go on.
	ReplicaFailed = define("replica-failed", Degraded, "runbooks/node-down", ClosesRead|PreventsServing)
	// StoreGone means that records cannot be applied, because the directory of the store was deleted or moved.
	StoreGone = define("store-gone", Degraded, "runbooks/store-deleted", StopsApplying)
	// DiskFull means that records cannot be applied for lack of space.
	DiskFull = define("disk-full", Degraded, "runbooks/disk-full", StopsApplying)
	// DiskLow means that the free space is below the floor. Records are still applied.
	DiskLow = define("disk-low", Degraded, "runbooks/disk-full", ClosesWrite)
	// DiskHangs means that a write has waited seconds for the disk.
	DiskHangs = define("disk-hangs", Degraded, "runbooks/disk-damaged", StopsApplying)
	// DiskHangsAlone means that the disk hangs while k other nodes take writes, so it never holds for all nodes.
	DiskHangsAlone = define("disk-hangs-alone", Degraded, "runbooks/disk-damaged", FailsReadiness)
	// VersionTooOld means that only a later version of DSV understands the next record.
	VersionTooOld = define("version-too-old", Degraded, "runbooks/node-diverged", StopsApplying|FailsReadiness)
	// ApplyRetrying means that a record could not be applied for another passing reason.
	ApplyRetrying = define("apply-retrying", Degraded, "runbooks/node-lagging", StopsApplying)
)

// A node has not finished its start.
var (
	// MemberKeyMismatch means that the cluster's configuration names another member key for this node.
	MemberKeyMismatch = define("member-key-mismatch", Degraded, "runbooks/member-key-mismatch", PreventsServing)
	// EmptyDisk means that a node has an empty store in place of a filled one, and waits for k filled peers.
	EmptyDisk = define("empty-disk", Degraded, "runbooks/empty-disks", PreventsServing)
	// Unconfigured means that some partition has no CONFIG yet.
	Unconfigured = define("unconfigured", Degraded, "runbooks/node-sealed", PreventsServing)
	// NoTokens means that the node has not applied any setting yet.
	NoTokens = define("no-tokens", Degraded, "runbooks/node-sealed", PreventsServing)
	// NotMember means that the cluster's configuration does not name this node.
	NotMember = define("not-member", Degraded, "operate/members", DelaysStart)
	// CatchingUp means that the node has not yet read and joined every partition.
	CatchingUp = define("catching-up", Degraded, "runbooks/node-sealed", DelaysStart)
)

// The tokens that a node knows may be out of date.
var (
	// SettingsDiverged means that the control topic has stopped here, while tokens can be revoked elsewhere.
	SettingsDiverged = define("settings-diverged", Degraded, "runbooks/node-diverged", ClosesAuthenticate)
	// ReadsOldLog means that the node is LeftBehind and still follows its old log.
	ReadsOldLog = define("reads-old-log", Degraded, "runbooks/node-diverged", ClosesAuthenticate)
	// NotJoined means that the node has a new store or key, so its peers do not tell it of revocations yet.
	NotJoined = define("not-joined", Degraded, "runbooks/node-sealed", ClosesAuthenticate)
	// TokensStale means that other nodes have applied a change of the tokens that this node cannot read.
	TokensStale = define("tokens-stale", Degraded, "runbooks/node-lagging", ClosesAuthenticate)
	// TokensUnread means that the node has not read the control topic to its end since its start. Known tokens
	// pass, but an unknown token may be a new one.
	TokensUnread = define("tokens-unread", Notice, "runbooks/node-lagging", noEffect)
)

// The log is away, damaged or replaced.
var (
	// LogDown means that the log does not answer or takes no records.
	LogDown = define("log-down", ReadOnly, "runbooks/kafka-down", StallsWrites)
	// PartitionSilent means that one partition does not answer, takes no records, or has ended.
	PartitionSilent = define("partition-silent", ReadOnly, "runbooks/kafka-down", ClosesWrite)
	// PartitionStopped means that the node's copy of one partition no longer matches the log.
	PartitionStopped = define("partition-stopped", Degraded, "runbooks/log-lost", ClosesRead)
	// LogDamaged means that at least one partition has stopped. The others go on.
	LogDamaged = define("log-damaged", Degraded, "runbooks/log-lost", noEffect)
	// AllPartitionsStopped is the worst case of LogDamaged, and has the same cause.
	AllPartitionsStopped = define("all-partitions-stopped", Degraded, "runbooks/log-lost", PreventsServing)
	// LogTruncated means that a partition lacks its first records, and has no checkpoint in their place.
	LogTruncated = define("log-truncated", Degraded, "runbooks/log-lost", noEffect)
	// LogClosed means that an operator has closed at least one partition.
	LogClosed = define("log-closed", Degraded, "runbooks/log-lost", noEffect)
	// LogLost means that the topics are gone, or that every partition has stopped or ended.
	LogLost = define("log-lost", Degraded, "runbooks/log-lost", noEffect)
	// LeftBehind means that k other nodes follow a newer log.
	LeftBehind = define("left-behind", Degraded, "runbooks/node-diverged", FailsReadiness)
	// TrimRefused means that Kafka does not let this node delete old records.
	TrimRefused = define("trim-refused", Warning, "install/kafka", noEffect)
)

// The store of a node is new, or is not accepted yet.
var (
	// OwnersUnconfirmed means that too few peers have applied a change of the stores or members.
	OwnersUnconfirmed = define("owners-unconfirmed", Degraded, "runbooks/node-down", StallsWrites)
	// StoreReplaced means that another data directory had joined as this node.
	StoreReplaced = define("store-replaced", Warning, "runbooks/store-replaced", noEffect)
	// StoreFilling means that the store is new, and has never had all its shards.
	StoreFilling = define("store-filling", Degraded, "runbooks/missing-shards", noEffect)
	// WriteUndecided means that a staged transaction has waited over a minute for its decision.
	WriteUndecided = define("write-undecided", Warning, "runbooks/write-undecided", noEffect)
)
