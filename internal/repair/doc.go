// Package repair keeps redundancy: a holder that has lost a shard makes it again, the very
// same bytes, with the help of k others (shard.Helpers). Nobody learns the value, and no
// record is written. The package sees no request and no policy.
//
// Only the owner of a shard asks for it. What is lost stands in the replica's holes: a COMMIT came
// and its shard did not, a read did not find it, or the check of all shards did not. A loop fills
// due holes in pages; it and its helpers let reads go first (sleep.Yield). A holder that is merely away has no holes, and causes
// no work.
//
// A read of the newest version may find a hole. If at most k + TriggerBuffer holders answer and
// may have a good shard, the read asks every holder that did not show one to repair this shard
// first. It waits until more than k are good, but 50 ms at most.
package repair
