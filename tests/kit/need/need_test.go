package need

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// recorder notes how a test was ended.
type recorder struct {
	testing.TB
	end string
}

func (r *recorder) Fatalf(format string, args ...any) { r.stop("failed: "+format, args) }
func (r *recorder) Skipf(format string, args ...any)  { r.stop("skipped: "+format, args) }

func (r *recorder) stop(format string, args []any) {
	r.end = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestAMissingProgramFailsOnlyAStrictRun(t *testing.T) {
	for _, c := range []struct{ strict, program, want string }{
		{"", "no-such-program", "skipped: this test needs the program no-such-program"},
		{"1", "no-such-program", "failed: this test needs the program no-such-program"},
		{"1", "sh", "went on"},
	} {
		t.Setenv(variable, c.strict)
		r := &recorder{TB: t}
		var wg sync.WaitGroup
		wg.Go(func() {
			Program(r, c.program)
			r.end = "went on"
		})
		wg.Wait()
		if !strings.HasPrefix(r.end, c.want) {
			t.Errorf("with %s=%q: %q, want %q", variable, c.strict, r.end, c.want)
		}
	}
}
