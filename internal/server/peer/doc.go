// Package peer carries requests between the nodes of a cluster. Peers is what the
// rest of a node uses: it stages, fetches and gathers shards, and serves the same
// requests of other nodes. Below it, Pool keeps one multiplexed connection per pair
// of nodes, over mutual TLS on a port of its own; it knows node ids and bytes only.
//
// # One connection per pair
//
// The node with the smaller id dials, the other accepts; requests go both ways.
// The dialer has at most one connection at a time and dials anew only when that
// one has failed. So the acceptor lets a newer connection replace the one it has.
// A hello names the dialer's process and counts its dials: of two connections of
// one process the higher count wins, whatever the order of arrival. After a failure
// the dialer waits 50 ms to 1 s (doubled each time, with jitter; 50 ms again after
// a connection that held for 5 s). Without a connection every call fails at once.
//
// Each side sends a ping every second. If no answer comes for 3 s, and no part of
// a large frame moves either, it closes the connection. This finds hung processes
// and cut links.
//
// # Frames
//
// All integers are big endian. A frame is
//
//	length u32   of what follows: 9 bytes and the payload
//	type   u8
//	id     u64
//	payload      a message of package wire; before a Hello "DSVP" and wireVersion, u8
//
//	type          id                    payload
//	1 hello       0                     Hello
//	2 ping        the sender's count    none
//	3 pong        the ping's            none
//	4 request     the sender's count    kind u8, time left u32 in ms (0 = no limit), then Stage, Revoke, Fetch, FetchBatch, Help, Lost, Pull or nothing
//	5 response    the request's         Answer, Parts, Info, Pulled or nothing
//	6 error       the request's, or 0   Error
//
// Ids of requests count up within one direction of one connection and are never
// used twice, so an answer that nobody waits for any more is dropped. The dialer
// sends the first hello; the acceptor answers with its own, which repeats the dial
// count, or with an error frame of id 0 that says why not. With TLS the names in
// the certificates and in the hellos must agree; without TLS (simulation) the
// hellos are believed. A hello of another version is refused, and both sides log
// the two versions. A hello has at most 1024 bytes, any other frame at most
// MaxFrame. A frame that breaks these rules ends the connection.
package peer
