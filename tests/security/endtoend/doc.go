// Package endtoend tests the promise of the end-to-end mode on real nodes: beside holders that lie, servers that pose as
// members, writers that break the protocol, and crashes. Where k liars can deceive the client, a test shows that too,
// so that no lie fails only because it is badly told.
package endtoend
