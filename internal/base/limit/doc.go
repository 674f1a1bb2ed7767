// Package limit bounds what one caller can take from a node, so that a flood hurts only its sender.
//
//   - [Quota] divides an amount among callers and refuses what does not fit.
//   - [Queue] gives each caller an amount of its own and waits until there is room. It is also a lock per key.
//   - [Conns] bounds open connections, and [Metered] the bytes that a connection may read.
//   - [LogLimiter] bounds the log lines that others can cause.
//
// Quota, Queue and Conns forget a caller that holds nothing. Their memory follows the work in progress,
// not the number of callers that were ever seen.
package limit
