// Package request has what a gateway and an end-to-end client both do with a caller's request. It does no I/O
// of its own.
//
// [CheckWrite] and [CheckBatch] refuse malformed operations, [NewWrite] converts them to the log's form, and
// [Write.Seal] makes the shards and the PREPARE message. [Results] and [Write.Rejection] turn the transaction's outcome
// into a response. compare.go decides whether a write repeats an earlier one, or would change nothing. [Remove] keeps
// a purge or destroy from leaving passwords in a rotation record.
package request
