package dotenv

import (
	"flag"
	"fmt"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

var everyPiece = flag.Bool("pieces", false, "TestWorkBoundsTheTime tries all pieces, for minutes")

// busy is the processor time of f: unlike the time of day, other programs do not add to it.
func busy(f func()) time.Duration {
	used := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	runtime.GC()
	before := used()
	f()
	return used() - before
}

// A node renders what Work allows, and cannot stop in the middle. So the time must not grow faster than Work does.
func TestWorkBoundsTheTime(t *testing.T) {
	pieces := []string{"_", "'", `\`, "\n"}
	if *everyPiece {
		pieces = append(pieces, `"`, "`", "$", "${", "${A:-", "$A", "#", " #", " ", "\r", "=", "a", "’", `\n`, `\"`, `'"`, "\\\n", "\nA=", "\n#", "\nexport ", "{{", "(", "enc(", "/", "://", "<<", "DSV_END")
	}
	shapes := map[string]func(piece string, n int) (text, value string){
		"value": func(p string, n int) (string, string) {
			return "A=secret(S)\n", "DSV_END" + strings.Repeat(p, n/len(p))
		},
		"bare": func(p string, n int) (string, string) {
			return "A=x" + strings.Repeat(p, n/len(p)) + "x\nB=secret(S)\n", "v"
		},
		"quoted": func(p string, n int) (string, string) {
			return `A="` + strings.Repeat(p, n/len(p)) + "\"\nB=secret(S)\n", "v"
		},
		"assignments in a variable": func(p string, n int) (string, string) {
			return "U='" + strings.Repeat("a="+p+"\n", n/(3+len(p))) + "'\nA[0]=\"" + strings.Repeat("${U:-}", 8) + "\"\n", ""
		},
		"lines": func(p string, n int) (string, string) {
			var text strings.Builder
			for i := 0; text.Len() < n; i++ {
				fmt.Fprintf(&text, "A%d=x%s\n", i, p)
			}
			return text.String() + "B=secret(S)\n", "v"
		},
	}
	for _, d := range dialects {
		for name, shape := range shapes {
			for _, piece := range pieces {
				render := func(n int) (took time.Duration, work int) {
					text, value := shape(piece, n)
					return busy(func() {
						f, faults := Parse([]byte(text))
						if faults != nil || f.CheckLimits() != nil {
							return
						}
						if work, _ = f.Work(len(value)); work < 1<<30 {
							RenderTemplate([]byte(text), func(Ref) (dsv.Secret, bool) { return dsv.SecretOf([]byte(value)), true }, Dialect{d, "env"})
						}
					}), work
				}
				small, little := render(4 << 10)
				large, much := render(64 << 10)
				if growth := max(16, much/max(little, 1)); large > 200*time.Millisecond && large > 5*time.Duration(growth)*small {
					t.Errorf("%s, %s of %q: %d times the work takes %v after %v", d.name, name, piece, growth, large, small)
				}
			}
		}
	}
}

// Docker's reader once made an entry of each line of such a value, which took a gigabyte.
func TestManyLinesForDockerTakeLittleMemory(t *testing.T) {
	var before, after runtime.MemStats
	text := "U='" + strings.Repeat("a\n", 2000) + "'\nA=" + strings.Repeat("${U}", 1000) + "\n"
	runtime.ReadMemStats(&before)
	_, faults := RenderTemplate([]byte(text), nil, Dialect{docker, "env"})
	runtime.ReadMemStats(&after)
	if took := (after.TotalAlloc - before.TotalAlloc) >> 20; len(faults) == 0 || took > 300 {
		t.Errorf("%d MiB, and %d faults", took, len(faults))
	}
}

// Each fault of a line has its name. With a long one, a megabyte of text once made gigabytes of faults.
func TestALongNameIsOneFault(t *testing.T) {
	if _, faults := Parse([]byte(strings.Repeat("A", 256) + "=x\n")); faults != nil {
		t.Error(faults)
	}
	_, faults := Parse([]byte(strings.Repeat("A", 257) + "=`" + strings.Repeat("enc(A)", 1000) + "\n"))
	if len(faults) != 1 || faults[0].Name != "" || !strings.Contains(faults[0].Detail, "256 at most") {
		t.Errorf("%d faults: %.300v", len(faults), faults)
	}
}
