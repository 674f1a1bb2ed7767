// Package request has what a gateway and an end-to-end client both do with a caller's request. It does no I/O.
//
// [CheckWrite] and [CheckBatch] refuse malformed operations, [NewWrite] puts them as the log has them, and
// [Write.Seal] makes the shards and PREPARE. [Results] and [Write.Rejection] turn the verdict into an answer.
// compare.go decides whether a write repeats an earlier one, or would change nothing.
package request
