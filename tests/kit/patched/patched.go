// Package patched guards the tests that pass only with third_party/badger.patch.
package patched

import (
	"os"
	"testing"
)

// variable is set by the Makefile, which always builds with the patch.
const variable = "DSV_TEST_PATCHED"

// Require ends a test that needs the patch if the build lacks it. The test is skipped in a plain go test,
// and fails under the Makefile, so that CI cannot lose it unnoticed.
//
// The caller passes badger.Patched(). This package cannot ask itself, because the tests of badger import it.
func Require(t testing.TB, patched bool) {
	t.Helper()
	if patched {
		return
	}
	if os.Getenv(variable) != "" {
		t.Fatalf("%s is set, but Badger is not patched: GOFLAGS lacks what third_party/badger.sh prints", variable)
	}
	t.Skip("this test needs the patched Badger: run it with make test")
}
