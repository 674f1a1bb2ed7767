// Package gossip lets the nodes of a cluster learn which of them are alive, sealed or leaving, and how far each has
// applied the log. HashiCorp's memberlist detects failures, and this package adds each node's State. Create a [Gossip]
// with [New] and start it. gossip.go sends, members.go receives, and streams.go and validate.go protect memberlist from
// hostile input.
//
// Gossip gives only hints, and decides no read or write. A node that learns that it is behind pulls the log records
// over the peer connections, where each sender is authenticated. Only a node with an empty disk, which no peer admits
// yet, relies on gossip alone: see replica.EmptyDisk.
//
// # Trust
//
// Memberlist encrypts all packets and streams with AES-256-GCM under the cluster's gossip key. Whoever has that key can
// claim who is alive, and replay old packets. A State is encrypted once more, under a key that is derived from the log
// key, so the gossip key alone is not enough to forge one. All nodes share both keys, so any node could forge another's
// State. Therefore a State is accepted only if it names a configured member, and its text is short.
//
// Memberlist buffers a stream before it decrypts it, so the port limits the number of incoming streams, and the bytes
// of each.
//
// # Messages
//
// A node's alive message carries the 16 bytes of its process's incarnation as metadata. Everything else is in a State
// of package wire. Every second a node sends its State directly to each live node, because memberlist's broadcasts go
// to random nodes and miss some in a small cluster. A State is accepted only if its incarnation is that of the node's
// newest alive message, so the States of a former process are dropped.
package gossip
