package state

// StopReason says why a partition has stopped. A stopped partition applies no more records in this process.
type StopReason uint8

// The reasons.
const (
	// NotStopped means that the partition runs.
	NotStopped StopReason = iota
	// RecordsLost means that the log has lost records that this node has applied.
	RecordsLost
	// LostElsewhere means that the log has lost records that other nodes have applied, and this node has not.
	LostElsewhere
	// Trimmed means that this node lagged until its next record was trimmed away.
	Trimmed
	// Outvoted means that k other nodes have a different digest at the same offset.
	Outvoted
)

// Stop says whether and why a partition has stopped. The zero Stop is that of a partition that runs.
type Stop struct {
	Reason StopReason
	Detail string // for messages only
}

// Stopped reports whether the partition has stopped.
func (s Stop) Stopped() bool { return s.Reason != NotStopped }
