// Package repair restores redundancy: a holder that has lost a shard makes the very same bytes again, with the help of
// k others (shard.Helpers). Nobody learns the value, and no record is written. The package sees no request and no
// policy.
//
// Only the holder of a shard asks for it. The replica notes a shard as missing if its COMMIT came without it, or if a
// read or a scrub did not find it. A loop repairs the missing shards in pages; it and its helpers let reads go first
// (sleep.Yield). A holder that is merely down causes no work.
//
// A read of the newest version may find a shard missing. If at most k + Config.TriggerBuffer holders answer and may
// have a good shard, the read asks every holder that did not show one to repair this shard first. It waits until
// more than k are good, but no longer than Config.Deadline.
package repair
