package meta

// Why a record is void, in Effects.Void. The writer reacts to some of them: after
// VoidLate and VoidEpoch it tries the transaction again under a new txid, after VoidAcks it appends
// COMMIT again with other acknowledgements, and after VoidNumber it appends the JOIN
// again with the next number.
const (
	VoidUnreadable   = "unreadable"               // not a record, altered, or of another version
	VoidVersion      = "version"                  // of a level that is not in force
	VoidTooOld       = "too old to tell"          // CONFIG: of a higher level than Level, so it is not void, but stops this node
	VoidKind         = "kind"                     // a kind of record that belongs to the other topic
	VoidUnconfigured = "before CONFIG"            // nothing counts before CONFIG
	VoidEpoch        = "another epoch"            // COMMIT: not the one in force; CONFIG: not the next
	VoidConfigured   = "changes what must stay"   // CONFIG: name, k, n, w and partitions
	VoidRank         = "another rank"             // CONFIG: a member would hold two shards of a version
	VoidMalformed    = "malformed"                // a name, id, count or combination out of range
	VoidPartition    = "another partition"        // the txid's or namespace's
	VoidPreimage     = "not of its coordinator"   // COMMIT: the preimage does not give the txid
	VoidLate         = "too late"                 // COMMIT: E is more than 10 s above T0
	VoidSeen         = "txid seen"                // COMMIT of a transaction that is decided
	VoidAcks         = "too few acknowledgements" // COMMIT: fewer than w of stores in force
	VoidMember       = "not a member"             // JOIN of a node that CONFIG does not name
	VoidNumber       = "not the next number"      // JOIN: not one above the last; MARK: not after the last; CONFIRM: of another MARK, or again
	VoidSignature    = "signature"                // not signed by the required key
	VoidDoubleKey    = "two operations on a key"  // COMMIT
	VoidOps          = "number of operations"     // COMMIT: not 1 to 256, or more than 4096 / n
	VoidDigests      = "shard digests or markers" // COMMIT: a value without n digests, a marker with any
)

func (m *machine) void(reason string) error {
	m.eff.Void = reason
	return nil
}
