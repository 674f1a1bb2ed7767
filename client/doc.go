// Package client is the Go client of the HTTP API. Start with [New], then
// [Client.Put] and [Client.Get]. What calls take and return is in package dsv.
//
// A [Client] speaks to one or more nodes of one cluster over TLS. It stays
// with the node that answered last. A call that fails is tried at the next one, and,
// after a pause that grows, at all of them again until [Config.Timeout] is over,
// where that cannot change what happens:
//
//   - the request never left (no connection, a failed TLS handshake): always;
//   - 503 and 429 of a node, which promise "no effect": always;
//   - a connection that broke after the request was sent, and 429 and 500 to 504 of
//     a proxy in front: for reads, and for writes that carry an idempotency key.
//     Every write on secrets gets one by itself unless [Config.Once] is set;
//   - 504 of a node (the outcome is not known): for writes that carry an idempotency key, unless
//     [Config.Once] is set. If time runs out and only one try may have taken effect, the error
//     holds its operation's id, which [Client.Operation] settles on any node;
//   - everything else: never.
//
// If a node is silent for unusually long, the client probes it and another node. If only the other
// one answers, reads and writes of secrets with an idempotency key go there as well, and later calls begin there.
// A write still takes effect once. See [Config.HedgeAfter].
//
// A call whose token a node refuses is sent once more if [Config.TokenFile] has another token by then,
// or after a new login if [Config.Login] is set.
//
// [Client.Status] asks each node once, since it tells how things are now.
//
// Errors are *[dsv.Error], decoded from the problem documents of the server by
// the one table of kinds and statuses. Where several tries failed, the error comes
// from the last try that was answered, or is dsv.KindUnknownOutcome if any try may have taken effect.
// An error without an answer has the code [CodeUnreachable].
//
// With [Config.Fingerprint] and package e2e, the client speaks to the holders itself, and no node sees a value.
//
// Values are base64 on the wire and leave this package as [dsv.Secret].
package client
