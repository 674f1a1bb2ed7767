// Package cache keeps in memory the settings by which a node authorizes callers (tokens, roles, issuers, bindings and
// logouts), and verifies that they match the node's store. It holds no value, private key or shard, and no precondition
// of a write is decided from it. Start with cache.go.
//
// [Open] reads all settings. From then on the store's Watch feeds the cache in the order of the commits, and
// [Cache.Commit] returns only when the cache has the commit.
//
// [Cache.Run] reloads from time to time: it reads all settings again and compares them with memory. If the two differ,
// the digest of the settings decides which side is wrong. If the rows match the digest, the cache is wrong and is
// repaired. If they do not, the store is damaged, and nothing is taken from it. A reload also repairs the index rows.
//
// Expired tokens are dropped from memory. Their rows stay, because all nodes must have the same rows.
package cache
