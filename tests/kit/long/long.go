// Package long separates the long forms of tests from the short ones. `make test` runs the short forms, and
// `make test-long` sets DSV_TEST_LONG to run everything at full size.
package long

import (
	"flag"
	"os"
	"testing"
	"time"
)

// Enabled reports whether the long forms are to run.
func Enabled() bool {
	return os.Getenv("DSV_TEST_LONG") != ""
}

// Only skips a test that has no short form. The test runs if the long forms are to run, or if it was selected
// with -run: a command that names a test must not pass without running it.
func Only(t testing.TB) {
	t.Helper()
	selected := flag.Lookup("test.run").Value.String() != ""
	if !Enabled() && !selected {
		t.Skip("this test is long: name it with -run, or use make test-long")
	}
}

// Choose returns the size of a test: full if the long forms are to run, and short otherwise.
func Choose[T any](short, full T) T {
	if Enabled() {
		return full
	}
	return short
}

// Patience is how long a test on real time waits for something that takes a second on a quiet machine.
const Patience = 90 * time.Second
