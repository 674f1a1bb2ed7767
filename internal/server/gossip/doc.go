// Package gossip tells the nodes of a cluster, with memberlist, who is alive, sealed or leaving, and how far each has
// applied the log. Make a Gossip with New and Start it.
//
// Gossip decides no outcome. A node that hears that it is behind pulls the records over the peer connections, where
// each sender is authenticated. Only a node with an empty disk, which nobody lets in yet, goes by gossip alone: see
// replica.EmptyDisk.
//
// # Trust
//
// Memberlist seals all packets and streams with AES-256-GCM under the cluster's
// gossip key. Whoever has that key can say who is alive, and replay old packets. What
// a node says of itself is sealed once more, under a key that is derived from the key of
// the log: whoever has the gossip key alone is not believed. All nodes share both keys.
// Therefore a State is taken only if it names a configured member, and its text is short.
//
// Memberlist keeps what a stream brings before it decrypts it, so the port bounds the
// streams that others open, and the bytes of each.
//
// # What travels
//
// A node's alive message carries the 16 bytes of its process's incarnation as
// metadata. Everything else is a State of package wire. Every second a node sends its own
// to each living node: memberlist's broadcasts go to random nodes and miss some of a small
// cluster. A State is taken only if its incarnation is that of the node's newest alive
// message; so what a former process said is dropped.
package gossip
