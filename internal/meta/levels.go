package meta

// Each rule that depends on the active level has a constant for the level from which it applies. Package auth, which
// cannot import this one, has PolicyLevel and BackupLevel. See "Levels" in doc.go.
const (
	// FirstLevel is the level of the records that every version of DSV understands.
	FirstLevel = 1

	// ChecksLevel is the level from which a PREPARE may have checks.
	ChecksLevel = 2
	// AuthorsLevel is the level from which deletes, undeletes and destroys record their author.
	AuthorsLevel = 2
	// RevokedNamesLevel is the level from which a revoked token keeps its name.
	RevokedNamesLevel = 2
	// OperatorAdminsLevel is the level from which only the operator creates admin tokens.
	OperatorAdminsLevel = 2
	// earlyCommitLevel is the level from which a COMMIT is void if it precedes the CONFIG of a rebuilt log.
	earlyCommitLevel = 2
	// storeIDLevel is the level from which a JOIN with the zero store ID is void.
	storeIDLevel = 2
	// stopgapLevel is the level from which k holders can confirm a checkpoint that a change of members made due.
	stopgapLevel = 2

	// OvertakenLevel is the level from which a DESTROY may name the last version that its gateway knew, and so be
	// rejected with CodeOvertaken.
	OvertakenLevel = 3

	// OptionsLevel is the level from which a PREPARE may have options of operations, the kinds above KEEP, and extended
	// names.
	OptionsLevel = 4

	// GroupLevel is the level from which a GROUP counts.
	GroupLevel = 5

	// RevokedKeysLevel is the level from which a revoked token keeps its public key.
	RevokedKeysLevel = 6
	// TrimmedDestroysLevel is the level from which the row of a trimmed version shows that a DESTROY has named it.
	TrimmedDestroysLevel = 6
	// DueLevel is the level from which a version may have a due date, and a result reports what a write has replaced.
	DueLevel = 6
	// IfPlainLevel is the level from which a write may depend on whether its secret is plain.
	IfPlainLevel = 6
	// IfUnchangedLevel is the level from which a DELETE or PURGE may require that its secret has not changed.
	IfUnchangedLevel = 6
	// MountLevel is the level from which a PREPARE may have a SET_MOUNT.
	MountLevel = 6
	// BatchFetchLevel is the level from which all holders can return several shards in one response.
	BatchFetchLevel = 6
	// SyncLevel is the level from which an import can continue a secret.
	SyncLevel = 6
	// BLAKE3Level is the level from which holders accept shards whose digests are made with BLAKE3.
	BLAKE3Level = 6
	// ProtectedLevel is the level from which a CONFIG may have protected prefixes.
	ProtectedLevel = 6

	// IfUnchangedAnyLevel is the level from which every operation on a secret may require that it has not changed.
	IfUnchangedAnyLevel = 7
	// LockLevel is the level from which a namespace may have no_destroy.
	LockLevel = 7
	// LimitsSyncLevel is the level from which a SET_LIMITS may have a sync mark.
	LimitsSyncLevel = 7
	// ExposureLevel is the level from which an import may say that a compromised node has exposed its version.
	ExposureLevel = 7
	// GoneLevel is the level from which results and responses report what became of the secret that had a name.
	GoneLevel = 7
	// AttachedLevel is the level from which only a purge ends the attachment of a rotation record to its secret.
	AttachedLevel = 7

	// GroupedCheckLevel is the level from which each transaction of a GROUP may have one check.
	GroupedCheckLevel = 8
	// UpdateCheckLevel is the level from which an update has a check of the version that it was compared with. The log
	// would accept that earlier, but not in a GROUP, and a gateway of release 0.5 takes its rejection for the outcome.
	UpdateCheckLevel = 8
	// ShareSetCheckLevel is the level from which a check may name the share set of its version.
	ShareSetCheckLevel = 8
	// PlainValuesLevel is the level from which a mount may have plain_values.
	PlainValuesLevel = 8

	// AudienceLevel is the level from which a cluster may have its own audience, and no binding that of another cluster.
	AudienceLevel = 9
	// RenewLevel is the level from which a PREPARE may have a RENEW, the result of a KEEP has the dates of its version, and
	// a batch compares its values as an update does.
	RenewLevel = 9
	// GroupedBatchLevel is the level from which each transaction of a GROUP may have as many checks as operations.
	GroupedBatchLevel = 9

	// SafeReadsLevel is the level from which gateways refuse to give a program an incomplete environment, a loader
	// variable or a wrapped value.
	SafeReadsLevel = 9
)
