// Package long separates the long forms of tests from the short ones. `make test` runs the short forms, and
// `make test-long` sets DSV_TEST_LONG to run everything at full size.
package long

import (
	"os"
	"testing"
)

// Enabled reports whether the long forms are to run.
func Enabled() bool {
	return os.Getenv("DSV_TEST_LONG") != ""
}

// Only skips a test that has no short form, unless the long forms are to run.
func Only(t testing.TB) {
	t.Helper()
	if !Enabled() {
		t.Skip("this test is long: make test-long runs it")
	}
}

// Choose returns the size of a test: full if the long forms are to run, and short otherwise.
func Choose[T any](short, full T) T {
	if Enabled() {
		return full
	}
	return short
}
