// Package client is the Go client of the HTTP API. Start with [New], then [Client.Put] and [Client.Get]. The types of
// arguments and results are in package dsv.
//
// A [Client] talks to one or more nodes of one cluster over TLS, and stays with the node that answered last. If it is
// safe, a failed call is retried at the next node, and then at all of them again, with a growing random backoff,
// until [Config.Timeout] is over. Whether it is safe depends on the failure:
//
//   - the request was never sent (no connection, a failed TLS handshake): always;
//   - 503 and 429 of a node, which promise "no effect": always;
//   - a connection that broke after the request was sent, and 429 and 500 to 504 of
//     a proxy in front: for reads, and for writes that carry an idempotency key.
//     Every write on secrets gets one automatically unless [Config.Once] is set;
//   - 504 of a node (the outcome is not known): for writes that carry an idempotency key, unless
//     [Config.Once] is set. If time runs out and only one try may have taken effect, the error
//     holds its operation's id, whose outcome [Client.Operation] returns from any node;
//   - everything else: never.
//
// If a node is silent for unusually long, the client probes it and another node. If only the other one is ready, the
// call is hedged: reads, and writes of secrets with an idempotency key, go to that node as well, and later calls begin
// there. A write still takes effect only once. docs/reference/api-clients.md has the rules.
//
// If a node refuses the token, the call is sent once more: with the token in [Config.TokenFile] if that has changed, or
// after a new login if [Config.Login] is set.
//
// [Client.Status] tries each node only once, since it reports the present state.
//
// Errors have the type *[dsv.Error], and are decoded from the server's problem documents. If several tries failed, the
// error is that of the last try that got a response, or dsv.KindUnknownOutcome if any try may have taken effect. An
// error without a response has the code [CodeUnreachable].
//
// With [Config.Fingerprint] and package e2e, the client talks directly to the nodes that hold the shards, and no node
// sees a value.
//
// Values are base64 on the wire and leave this package as [dsv.Secret].
package client
