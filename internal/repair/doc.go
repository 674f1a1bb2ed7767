// Package repair restores the shards that this node should hold and lacks.
//
// A holder that misses a shard asks k other holders, its helpers, for one part each. A helper computes the part from
// its own shard and masks it, so the parts add up to the very bytes of the missing shard and nobody learns the value
// (see shard.Helpers). The holder checks the result against the digest in the version's metadata. If it does not
// match, the holder tries another choice of helpers. A repair writes no log record, and this package sees no client
// request and no policy.
//
// Only the node that is to hold a shard repairs it, so a holder that is merely down causes no work. The replica notes
// a shard as missing if its COMMIT came without it, or if a read or a scrub did not find it. Two things start a repair:
//
//   - A background loop goes through the missing shards in pages (scan.go). The loop and the helpers let reads go
//     first (sleep.Yield).
//   - A read of a latest version asks the holders to repair it at once if its shards are low, which means that at
//     most k + Config.TriggerBuffer reachable holders count as good. A holder that the read did not query counts as
//     good unless it reports that it is repairing. observe.go decides whom to ask and how long to wait, and
//     requests.go limits the requests.
//
// Start reading at Repairer.loop, and follow it to Repairer.repairGroup, which chooses the helpers. The helper's side
// is holder.Holder.HelpRepair.
package repair
