// Package need ends a test that needs something which the machine lacks: a program, a privilege or a feature of the
// kernel. Such a test is skipped on a developer's machine. It fails under .ci/run and .ci/long, which set
// DSV_TEST_STRICT, so that they cannot lose a check unnoticed.
//
// A test that belongs to another make target or another operating system is skipped with t.Skip instead.
package need

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

const variable = "DSV_TEST_STRICT"

// Missing ends the test because the machine lacks what the arguments describe, such as "a pseudo-terminal: %v".
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	what := fmt.Sprintf(format, args...)
	if os.Getenv(variable) != "" {
		t.Fatalf("this test needs %s. It is not skipped, because %s is set", what, variable)
	}
	t.Skipf("this test needs %s", what)
}

// Program returns the path of an installed program, or ends the test.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, "the program %s", name)
	}
	return path
}

// Root ends the test unless it runs as root.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "root")
	}
}
