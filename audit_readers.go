package dsv

// AuditReader is the last read of a secret by one caller, or by one replica of a caller. A last read that fetched
// several versions at once has an AuditReader for each.
//
// Namespace and Key are the secret's present name. State is AuditMoved if the value has left that name.
type AuditReader struct {
	AuditUse
	// Newest is the highest version that it has read. If that is above Version, it went back to an older one.
	Newest uint64 `json:"newest_version,omitempty"`
	// NewestRead is when it has last read the version Newest.
	NewestRead Time `json:"newest_read,omitzero"`
	// Shared means that it has also read other versions, and that nothing tells its replicas apart. If several programs
	// use its token, some may still have one of those versions.
	Shared bool `json:"shared,omitempty"`
	// TokenEnded means that its token is revoked or has expired, so that it will not read again.
	TokenEnded bool `json:"token_ended,omitempty"`
}

// AuditVerdict says whether an old value may be revoked, as far as the audit log shows.
type AuditVerdict string

// The verdicts.
const (
	AuditNobodyBehind   AuditVerdict = "nobody_behind"
	AuditSomebodyBehind AuditVerdict = "somebody_behind"
	AuditUndecided      AuditVerdict = "undecided" // nobody is known to be behind, but the audit log cannot rule it out
)

// AuditReaders sorts the readers of some secrets by their last reads. Each list is sorted by secret, caller and replica.
type AuditReaders struct {
	Verdict AuditVerdict `json:"verdict"`

	// Behind are those whose last read was of a version that is no longer current.
	Behind []AuditReader `json:"behind"`
	// Current are those whose last read was of the current version.
	Current []AuditReader `json:"current"`
	// Ended are replicas that would be Behind, but whose logins have run out while another replica of their caller has
	// read the current version. They do not count, and are left out if there are too many.
	Ended []AuditReader `json:"ended"`
	// Uncertain are the reads that were only counted, the earlier reads of callers that are Shared, and the replicas
	// that have fallen silent without being Ended.
	Uncertain []AuditReader `json:"uncertain"`

	// Partial means that the caller may audit only some of the secrets that it has asked about.
	Partial bool `json:"partial,omitempty"`
	// NoSecret means that no secret has ever had the name, or been in or below the namespace.
	NoSecret bool `json:"no_secret,omitempty"`
	AuditCoverage
}
