// Package rotation tests dsvctl rotate on a real cluster. `make test-rotation` adds real servers of PostgreSQL, MySQL,
// MariaDB, Redis and Valkey, where workers are killed and paused before each message that they send.
// A plain go test runs what needs no such server.
package rotation
