// Package repair restores redundancy: a holder that has lost a shard makes the very same bytes again, with the help of
// k others (shard.Helpers). Nobody learns the value, and no record is written. The package sees no request and no
// policy.
//
// Only the holder of a shard asks for it. The replica notes a shard as missing if its COMMIT came without it, or if a
// read or a scrub did not find it. A loop repairs the missing shards in pages; it and its helpers let reads go first
// (sleep.Yield). A holder that is merely down causes no work.
//
// A read of a latest value has its shards repaired first if they are low: at most k + Config.TriggerBuffer reachable
// holders count as good. A holder that the read did not ask counts as good unless it reports that it is repairing.
// observe.go decides whom to ask and how long to wait, and requests.go bounds the requests.
package repair
