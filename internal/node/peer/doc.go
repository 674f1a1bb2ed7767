// Package peer carries requests between the nodes of a cluster.
//
// Each version of a secret is split into shards, one for each holder. To write, the gateway sends each holder its
// shards with [Peers.Prepare], the first phase of a two-phase commit. The holders stage them until the log decides the
// transaction, or until [Peers.Abort]. To read, the gateway collects k shards with [Peers.Gather]. Prepares and fetches
// carry the caller's [Proof], by which package holder authorizes them without trusting the gateway. Other requests
// repair missing shards, pull log records, and serve logins and the audit log.
//
// Start reading at peers.go, which sends requests, and serve.go, which passes them on. Below [Peers], a [Pool] keeps
// one multiplexed connection per pair of nodes, over mutual TLS on a port of its own. It knows only node ids and bytes.
//
// # One connection per pair
//
// The node with the smaller id dials and the other accepts, but requests go both ways. The dialer redials only
// when its connection has failed, or when either side has a new certificate (renewal.go). So the acceptor lets a newer
// connection replace the one it has.
//
// A hello names the dialer's process and counts its dials: of two connections of one process the higher count wins,
// whatever the order of arrival. After a failure the dialer backs off from 50 ms to 1 s, doubling with jitter.
// A connection that lasts 5 s resets the backoff. Without a connection every call fails at once.
//
// Each side sends a ping every second. If no pong comes for 3 s, and no part of a large frame moves either, it closes
// the connection. This detects hung processes and broken links.
//
// A request cannot be cancelled, so an abandoned one runs until its deadline.
//
// # Why not HTTP/2 or gRPC
//
// The transport dominates the cost of a strict read. With 64 callers on two cores, BenchmarkTransport makes 271,000
// calls a second over this one, and 17,600 over net/http's HTTP/2. gRPC 1.85 with a raw codec made 40,500 in a separate
// program. On Linux, sockets also bypass Go's scheduler (dial.Direct), without which a read takes about a fifth more
// processor time. Messages are protobuf, which adds about 3 % to a read against a hand-written format (BenchmarkFetch).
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
// The types are these. message.go lists the kinds of requests.
//
//	type          id                    payload
//	1 hello       0                     Hello
//	2 ping        the sender's count    none
//	3 pong        the ping's, or 0      none; with 0, the acceptor asks for a new connection
//	4 request     the sender's count    kind u8, time left u32 in ms (0 = no limit), then the message of that kind, if any
//	5 response    the request's         the response for the request's kind, if any
//	6 error       the request's, or 0   Error
//
// Request ids count up within one direction of one connection and are never reused, so a response that nobody waits for
// any more can be dropped. The dialer sends the first hello. The acceptor replies with its own, which repeats the dial
// count, or with an error frame of id 0 that says why it refuses. With TLS the names in the certificates and in the
// hellos must agree. Without TLS, as in the simulation, the hellos are trusted. A hello of another version is refused,
// and both sides log the two versions. A hello has at most 1024 bytes, and any other frame at most MaxFrame. A frame
// that breaks these rules closes the connection.
package peer
