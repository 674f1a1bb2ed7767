// Package survival holds every kind of state against every event that a cluster must live through. It runs real
// processes by the steps of the manual, and compares what each node's API answers before and after.
//
// A new kind of record, operation, setting or row needs a line: one value in secrets_test.go, access_test.go, delegation_test.go,
// renewal_test.go, rotation_test.go, protected_test.go or cluster_test.go, with a write and a read. An event is one value in events_test.go. After either change, write the
// manual's table again:
//
//	go test ./tests/compat/survival -run Manual -update
//
// make test checks the lines and the manual, and make test-survival runs the processes.
package survival
