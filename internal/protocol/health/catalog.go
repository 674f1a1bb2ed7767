package health

import "time"

// MaxClockSkew is how far the clocks of two machines may differ without the finding ClockSkew.
const MaxClockSkew = 10 * time.Second

// The replica of a node has stopped, or cannot apply the log.
var (
	// ReplicaFailed means that the replica has met an error after which it cannot go on.
	ReplicaFailed = define("replica-failed", Degraded, "runbooks/node-down", ClosesRead|PreventsServing)
	// StoreGone means that log records cannot be applied, because the directory of the store was deleted or moved.
	StoreGone = define("store-gone", Degraded, "runbooks/disk-damaged", StopsApplying)
	// DiskFull means that log records cannot be applied for lack of space.
	DiskFull = define("disk-full", Degraded, "runbooks/disk-full", StopsApplying)
	// DiskLow means that the free space is below the floor. Removals are still taken, and log records applied.
	DiskLow = define("disk-low", Degraded, "runbooks/disk-full", noEffect)
	// DiskHangs means that a write has waited seconds for the disk.
	DiskHangs = define("disk-hangs", Degraded, "runbooks/disk-damaged", StopsApplying)
	// DiskHangsAlone means that the disk hangs while k other nodes take writes, so it never holds for all nodes.
	DiskHangsAlone = define("disk-hangs-alone", Degraded, "runbooks/disk-damaged", FailsReadiness)
	// VersionTooOld means that only a later version of DSV understands the next log record.
	VersionTooOld = define("version-too-old", Degraded, "operate/upgrade", StopsApplying|FailsReadiness)
	// ApplyRetrying means that a log record could not be applied for another transient reason.
	ApplyRetrying = define("apply-retrying", Degraded, "runbooks/node-lagging", StopsApplying)
)

// A node has not finished its start.
var (
	// Starting means that a sealed node makes progress.
	Starting = define("starting", Notice, "runbooks/node-down", noEffect)
	// StartStalled means that a sealed node has shown no progress for long.
	StartStalled = define("start-stalled", Degraded, "runbooks/node-down", noEffect)
	// RootKeyMissing means that a node waits for its keepers, or for the key custodians.
	RootKeyMissing = define("root-key-missing", Degraded, "runbooks/node-down", noEffect)
	// MemberKeyMismatch means that the cluster's configuration names another member key for this node.
	MemberKeyMismatch = define("member-key-mismatch", Degraded, "runbooks/node-down", PreventsServing)
	// EmptyDisk means that a node has an empty store in place of a filled one, and waits for k filled peers.
	EmptyDisk = define("empty-disk", Degraded, "runbooks/empty-disks", PreventsServing)
	// Unconfigured means that some partition has no CONFIG yet.
	Unconfigured = define("unconfigured", Degraded, "runbooks/node-down", PreventsServing)
	// NoTokens means that the node has not applied any setting yet.
	NoTokens = define("no-tokens", Degraded, "runbooks/node-down", PreventsServing)
	// NotMember means that the cluster's configuration does not name this node.
	NotMember = define("not-member", Degraded, "operate/members", DelaysStart)
	// MemberRemoved means that the cluster's configuration has removed this node, which then ends.
	MemberRemoved = define("member-removed", Degraded, "operate/members", noEffect)
	// CatchingUp means that the node has not yet read and joined every partition.
	CatchingUp = define("catching-up", Degraded, "runbooks/node-down", DelaysStart)
)

// The tokens that a node knows may be out of date.
var (
	// SettingsDiverged means that the control topic has stopped here, while tokens can be revoked elsewhere.
	SettingsDiverged = define("settings-diverged", Degraded, "runbooks/node-diverged", ClosesAuthenticate)
	// ReadsOldLog means that the node is LeftBehind, and is not just waiting for its turn to restart.
	ReadsOldLog = define("reads-old-log", Degraded, "runbooks/node-diverged", ClosesAuthenticate)
	// NotJoined means that the node has a new store or key, so it does not learn of revocations from its peers yet.
	NotJoined = define("not-joined", Degraded, "runbooks/node-down", ClosesAuthenticate)
	// TokensStale means that other nodes have applied a change of the tokens that this node cannot read.
	TokensStale = define("tokens-stale", Degraded, "runbooks/node-lagging", ClosesAuthenticate)
	// CacheStale means that the settings cache has had no contact with its store for too long.
	CacheStale = define("cache-stale", Degraded, "runbooks/disk-damaged", ClosesAuthenticate)
	// CacheDrift means that a recent reload found the settings cache or an index to differ from the store. Its cause is
	// worded to follow the node's name.
	CacheDrift = define("cache-drift", Warning, "runbooks/disk-damaged", noEffect)
	// TokensUnread means that the node has not read the control topic to its end since its start. Known tokens
	// pass, but an unknown token may be a new one.
	TokensUnread = define("tokens-unread", Notice, "runbooks/node-lagging", noEffect)
)

// The log is unreachable, damaged or replaced.
var (
	// LogDown means that the log does not answer or takes no records.
	LogDown = define("log-down", ReadOnly, "runbooks/kafka-down", StallsWrites)
	// LogThroughPeers means that a node does not read Kafka, and keeps up by pulling the records from its peers.
	LogThroughPeers = define("log-through-peers", Degraded, "runbooks/kafka-down", noEffect)
	// LogCutOff means that k other holders read Kafka, while the node gets records neither from there nor from them.
	LogCutOff = define("log-cut-off", Degraded, "runbooks/kafka-down", FailsReadiness|StallsWrites)
	// PartitionUnresponsive means that one partition does not respond, accepts no records, or was closed.
	PartitionUnresponsive = define("partition-silent", ReadOnly, "runbooks/kafka-down", ClosesWrite)
	// PartitionStopped means that the node's copy of one partition no longer matches the log.
	PartitionStopped = define("partition-stopped", Degraded, "runbooks/log-lost", ClosesRead)
	// LogDamaged means that at least one partition has stopped. The others go on.
	LogDamaged = define("log-damaged", Degraded, "runbooks/log-lost", Reported)
	// AllPartitionsStopped is the worst case of LogDamaged, and has the same cause.
	AllPartitionsStopped = define("all-partitions-stopped", Degraded, "runbooks/log-lost", PreventsServing)
	// LogTruncated means that a partition lacks its first records, and has no checkpoint in their place.
	LogTruncated = define("log-truncated", Degraded, "runbooks/kafka-down", noEffect)
	// LogClosed means that an operator has closed at least one partition.
	LogClosed = define("log-closed", Degraded, "runbooks/log-lost", noEffect)
	// LogLost means that the topics are gone, or that every partition has stopped or was closed.
	LogLost = define("log-lost", Degraded, "runbooks/log-lost", noEffect)
	// LeftBehind means that k other nodes follow a newer log.
	LeftBehind = define("left-behind", Degraded, "runbooks/node-diverged", FailsReadiness)
	// TrimRefused means that Kafka does not let this node delete old log records.
	TrimRefused = define("trim-refused", Warning, "install/kafka", Reported)
)

// The store of a node is new, or is not accepted yet.
var (
	// HoldersUnconfirmed means that too few peers have applied a holder change: a change of the stores or members.
	HoldersUnconfirmed = define("owners-unconfirmed", Degraded, "runbooks/node-down", StallsWrites)
	// StoreReplaced means that another data directory had joined as this node.
	StoreReplaced = define("store-replaced", Warning, "runbooks/disk-damaged", Reported)
	// StoreFilling means that the store is new, and has never had all its shards.
	StoreFilling = define("store-filling", Degraded, "runbooks/unreadable-versions", noEffect)
	// WriteUndecided means that a staged transaction has waited over a minute for its decision.
	WriteUndecided = define("write-undecided", Warning, "runbooks/kafka-down", noEffect)
)

// The store of a node is not on its own disk.
var (
	// DatabaseUnreachable means that the node's database does not respond. The node waits, and recovers by itself.
	DatabaseUnreachable = define("database-away", Degraded, "runbooks/database-away", ClosesAuthenticate|ClosesRead|StopsApplying)
	// DatabaseRolledBack means that the database has lost commits. The node starts again, as after a crash.
	DatabaseRolledBack = define("database-rolled-back", Degraded, "runbooks/database-away", noEffect)
	// StoreFenced means that another process has claimed the node's namespace. The node ends.
	StoreFenced = define("store-fenced", Degraded, "runbooks/database-away", noEffect)
	// ZoneUnsafe means that the loss or compromise of one zone of several can destroy or reveal secrets. The operator
	// may have accepted that.
	ZoneUnsafe = define("zone-unsafe", Warning, "install/zones", noEffect)
	// ZonesUnclear means that a node or keeper has no zone while others have, or that two nodes disagree about one.
	ZonesUnclear = define("zones-unclear", Warning, "install/zones", noEffect)
	// DatabaseShared means that one database server has the stores of too many members.
	DatabaseShared = define("database-shared", Warning, "install/stores", noEffect)
	// StoreInMemory means that a member loses its shards when it stops.
	StoreInMemory = define("store-in-memory", Warning, "install/stores", noEffect)
)

// The process of a node has a problem outside its replica.
var (
	// LogUnreached means that Kafka has not answered since the start.
	LogUnreached = define("log-unreached", Degraded, "runbooks/kafka-down", noEffect)
	// TopicsUnusable means that the node does not connect to the log, because the topics are not as they must be.
	TopicsUnusable = define("topics-unusable", Degraded, "runbooks/kafka-down", noEffect)
	// TopicsMissing means that the topics were gone at the start, and the node serves what it has.
	TopicsMissing = define("topics-missing", Degraded, "runbooks/log-lost", noEffect)
	// TopicsGone means that topics were deleted, recreated or closed while the node read them.
	TopicsGone = define("topics-gone", Degraded, "runbooks/log-lost", noEffect)
	// NewLogUnfollowed means that the node cannot, or must not, restart for a rebuilt log.
	NewLogUnfollowed = define("new-log-unfollowed", Degraded, "runbooks/log-lost", noEffect)
	// DigestsDiffer means that another member has a different state at the same offset.
	DigestsDiffer = define("digests-differ", Degraded, "runbooks/node-diverged", noEffect)
	// OtherDisk means that the data directory now has the files of another root key.
	OtherDisk = define("other-disk", Degraded, "runbooks/empty-disks", noEffect)
	// StoreDeleted means that the directory of a running node's store was deleted, moved or mounted over.
	StoreDeleted = define("store-deleted", Degraded, "runbooks/disk-damaged", noEffect)
	// RetiredStoreRemains means that the store of the previous root key or driver could not be deleted.
	RetiredStoreRemains = define("retired-store-remains", Degraded, "operate/keys", noEffect)
	// KeeperAlarm means that a keeper held a share that the node never gave it.
	KeeperAlarm = define("keeper-alarm", Degraded, "operate/keepers", noEffect)
	// CertificateExpires means that a certificate expires soon, or is not valid now.
	CertificateExpires = define("certificate-expires", Warning, "operate/certificates", noEffect)
	// BrokerPassesAsNode means that clients would accept a broker's certificate for the node's.
	BrokerPassesAsNode = define("broker-passes-as-node", Warning, "operate/certificates", noEffect)
	// FileRefused means that the node would not start again with the files that it has now.
	FileRefused = define("file-refused", Warning, "runbooks/node-down", noEffect)
	// NoRoomToReopen means that the disk is too full to open the store again.
	NoRoomToReopen = define("no-room-to-reopen", Warning, "runbooks/disk-full", noEffect)
	// AuditUncopied means that a node has many audit records that no other member has.
	AuditUncopied = define("audit-uncopied", Warning, "operate/audit", noEffect)
	// AuditDropping means that audit records are gone before their time.
	AuditDropping = define("audit-dropping", Warning, "operate/audit", noEffect)
	// AuditCheckFailed means that the node's regular check of all audit logs has found a problem in the last days.
	AuditCheckFailed = define("audit-check-failed", Warning, "operate/audit", noEffect)
	// IssuerKeys means that the node could not get the keys of an issuer at its last try.
	IssuerKeys = define("issuer-keys", Warning, "runbooks/issuer-keys", noEffect)
	// CredentialExposed means that an end-to-end token or JWT was sent to a gateway, and is still valid.
	CredentialExposed = define("credential-exposed", Warning, "operate/protect", noEffect)
)

// A status finds something wrong with the log.
var (
	// Lagging means that the node takes long to apply the records that are in the log.
	Lagging = define("lagging", Degraded, "runbooks/node-lagging", noEffect)
	// TopicsChanged means that somebody has changed the topics, or the node's rights on them.
	TopicsChanged = define("topics-changed", Degraded, "runbooks/kafka-down", noEffect)
	// BrokersOutOfSync means that some brokers are off, or lack records.
	BrokersOutOfSync = define("brokers-out-of-sync", Warning, "runbooks/kafka-down", noEffect)
	// BrokerDown means that the nodes do not reach one of several brokers.
	BrokerDown = define("broker-down", Warning, "runbooks/kafka-down", noEffect)
	// BrokerSlow means that a broker takes connections, but does not respond in time.
	BrokerSlow = define("broker-slow", Warning, "runbooks/kafka-down", noEffect)
	// LogSlow means that Kafka takes so long to acknowledge records that writes may fail.
	LogSlow = define("log-slow", Degraded, "runbooks/kafka-down", noEffect)
	// BrokerDiskLow means that little space is left on the disk of a broker.
	BrokerDiskLow = define("broker-disk-low", Warning, "runbooks/disk-full", noEffect)
	// LogClockAhead means that the log has records that are dated in the future.
	LogClockAhead = define("log-clock-ahead", Warning, "runbooks/clock-skew", noEffect)
)

// The views of all members show a machine or a link to be at fault.
var (
	// MachineDown means that no process of a machine answers, and that it has several.
	MachineDown = define("machine-down", Degraded, "runbooks/node-down", noEffect)
	// MachineCutOff means that a machine runs, but has no connection to several others.
	MachineCutOff = define("machine-cut-off", Degraded, "runbooks/node-down", noEffect)
	// LinkDown means that two machines run, but that a connection between them fails.
	LinkDown = define("link-down", Warning, "runbooks/node-down", noEffect)
	// DiskSlow means that the disk of a node hangs, or takes about a second or more for each write.
	DiskSlow = define("disk-slow", Warning, "runbooks/disk-damaged", noEffect)
)

// A status finds something wrong with one member.
var (
	// MemberSealed means that a member runs, but does not serve yet.
	MemberSealed = define("member-sealed", Degraded, "runbooks/node-down", noEffect)
	// MemberDown means that a member does not answer.
	MemberDown = define("member-down", Degraded, "runbooks/node-down", noEffect)
	// MemberStopping means that a member is draining its connections.
	MemberStopping = define("member-stopping", Degraded, "runbooks/node-down", noEffect)
	// MemberDiverged means that a member has stopped reading some or all partitions, or reads an earlier log.
	MemberDiverged = define("member-diverged", Degraded, "runbooks/node-diverged", noEffect)
	// MemberStalled means that a member acknowledges no writes.
	MemberStalled = define("member-stalled", Degraded, "runbooks/node-lagging", noEffect)
	// MemberUnjoined means that a member has crashed, and counts as no holder until the log has taken its JOIN.
	MemberUnjoined = define("member-unjoined", Degraded, "runbooks/kafka-down", noEffect)
	// MemberEmpty means that a member lacks most of its shards.
	MemberEmpty = define("member-empty", Degraded, "runbooks/empty-disks", noEffect)
	// MemberUnsure means that a member is not known to have all its shards.
	MemberUnsure = define("member-unsure", Degraded, "runbooks/node-lagging", noEffect)
	// MemberWarns carries the text of another member's own warning, whose kind does not cross the wire.
	MemberWarns = define("member-warns", Warning, "runbooks/README", noEffect)
	// Learner means that a member is still taking over the shards of another.
	Learner = define("learner", Warning, "operate/members", noEffect)
	// MissingShards means that a member lacks shards, which it repairs by itself.
	MissingShards = define("missing-shards", Degraded, "runbooks/unreadable-versions", noEffect)
	// ShardsDamaged means that the node has read damaged shards since its start.
	ShardsDamaged = define("shards-damaged", Degraded, "runbooks/disk-damaged", noEffect)
	// DiskFillsUp means that a member's free space is below twice its floor.
	DiskFillsUp = define("disk-fills-up", Degraded, "runbooks/disk-full", noEffect)
	// HeavyWriters means that some callers have lately written much to the disks that fill up.
	HeavyWriters = define("heavy-writers", Warning, "runbooks/disk-full", noEffect)
	// AuditFailing means that a member cannot write its audit log, and so gives readers no shards.
	AuditFailing = define("audit-failing", Degraded, "operate/audit", noEffect)
	// ClockSkew means that the clock of a member or a broker differs from that of this node.
	ClockSkew = define("clock-skew", Warning, "runbooks/clock-skew", noEffect)
	// KeeperDown means that a keeper does not answer, or holds no share.
	KeeperDown = define("keeper-down", Degraded, "operate/keepers", noEffect)
	// KeepersStale means that a member's configuration file names other keepers than the active ones.
	KeepersStale = define("keepers-stale", Notice, "operate/keepers", noEffect)
	// RootKeyAtRisk means that at most the threshold number of keepers hold a share of a member's root key.
	RootKeyAtRisk = define("root-key-at-risk", KeyAtRisk, "operate/keepers", noEffect)
)

// A status finds something wrong with the cluster as a whole.
var (
	// MembersDisagree means that the members' copies of the log contradict each other. It comes before all other
	// findings, and disagreement.go says which of them it explains.
	MembersDisagree = define("members-disagree", Degraded, "runbooks/node-diverged", noEffect)
	// MembersNotCompared means that members run, but give dsvctl no status to compare with the others.
	MembersNotCompared = define("members-not-compared", Warning, "runbooks/node-diverged", noEffect)
	// NoWriteQuorum means that some secrets have fewer than w holders that take writes.
	NoWriteQuorum = define("no-write-quorum", ReadOnly, "runbooks/node-down", noEffect)
	// NoReadQuorum means that some secrets have fewer than k holders that answer with a shard.
	NoReadQuorum = define("no-read-quorum", Unavailable, "runbooks/node-down", noEffect)
	// NoSpareHolder means that writes need every holder, so no member can be stopped.
	NoSpareHolder = define("no-spare-holder", Notice, "install/small-cluster", noEffect)
	// Unreadable means that some versions have too few good shards to be read or repaired.
	Unreadable = define("unreadable", Unavailable, "runbooks/unreadable-versions", noEffect)
	// UnreadableClaimed is Unreadable when only one other member reports it.
	UnreadableClaimed = define("unreadable-claimed", Degraded, "runbooks/unreadable-versions", noEffect)
	// CustodiansDiffer means that no one group of key custodians could unseal all members.
	CustodiansDiffer = define("custodians-differ", Degraded, "runbooks/node-down", noEffect)
	// KeepersDiffer means that the members have different keepers.
	KeepersDiffer = define("keepers-differ", Notice, "operate/keepers", noEffect)
	// CAsDiffer means that members and keepers trust different CAs.
	CAsDiffer = define("authorities-differ", Notice, "operate/certificates", noEffect)
	// VersionsDiffer means that the members run different versions of DSV.
	VersionsDiffer = define("versions-differ", Notice, "operate/upgrade", noEffect)
	// LevelBehind means that all members understand a higher format level than the active one.
	LevelBehind = define("level-behind", Notice, "operate/upgrade", noEffect)
	// LevelTooOld means that the active format level is below the lowest one at which this release takes writes.
	LevelTooOld = define("level-too-old", ReadOnly, "operate/upgrade-older", noEffect)
	// BackupOld means that no recent set of backups can be restored, or that a backup job fails.
	BackupOld = define("backup-old", Warning, "operate/backups", noEffect)
	// NoSpareBackup means that a restore would need every one of the recent backups.
	NoSpareBackup = define("no-spare-backup", Warning, "operate/backups", noEffect)
	// BackupsStay means that a backup job cannot get rid of expired backups.
	BackupsStay = define("backups-stay", Warning, "operate/backups", noEffect)
	// BackupsLoseAudit means that a bucket's rule archives or deletes parts of the audit log that backups need.
	BackupsLoseAudit = define("backups-lose-audit", Warning, "operate/backups", noEffect)
	// TokenExpires means that a token will soon expire. Its findings only count such tokens, and never name them.
	TokenExpires = define("token-expires", Warning, "guide/access", noEffect)
	// Practice means that the cluster was restored for practice.
	Practice = define("practice", Notice, "operate/restore", noEffect)
	// SecretsExposed means that compromised nodes had at least k-1 shards of some secrets.
	SecretsExposed = define("secrets-exposed", Warning, "runbooks/machine-stolen", noEffect)
	// ExposureUncounted means that the count of exposed secrets is incomplete or old.
	ExposureUncounted = define("thefts-uncounted", Warning, "runbooks/machine-stolen", noEffect)
)
