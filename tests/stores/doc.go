// Package stores tests the store on real databases: the conformance suite, and servers that are killed, cut off,
// filled and restored. `make test-stores` runs it. A plain go test runs only what SQLite can show.
package stores
