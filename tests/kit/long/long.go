// Package long says which target runs a test. `make test` runs the quick tests, `make test-suites` the slow ones, and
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
	if !Enabled() && !selected() {
		t.Skip("this test is long: name it with -run, or use make test-long")
	}
}

// Slow moves a test from `make test`, which passes -short, to `make test-suites`. Every other command runs it.
// Call it in the Test function itself, where slow.sh looks for it.
func Slow(t *testing.T) {
	t.Helper()
	if testing.Short() && !selected() {
		t.Skip("this test is slow: name it with -run, or use make test-suites")
	}
}

// selected reports whether the user has named tests with -run. The pattern with which `make test-suites` finds the
// slow tests does not count, or it would also run their long parts.
func selected() bool {
	pattern := flag.Lookup("test.run").Value.String()
	return pattern != "" && pattern != os.Getenv("DSV_TEST_SLOW")
}

// Choose returns the size of a test: full if the long forms are to run, and short otherwise.
func Choose[T any](short, full T) T {
	if Enabled() {
		return full
	}
	return short
}

// Timeout is how long a test on real time waits for something that takes a second on a quiet machine.
const Timeout = 90 * time.Second
