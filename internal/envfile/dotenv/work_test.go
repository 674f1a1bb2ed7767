package dotenv

import (
	"errors"
	"flag"
	"math/rand/v2"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
)

var hostileFiles = flag.Int("files", long.Choose(25, 150), "how many files TestStepsBoundTimeAndMemory makes")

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

// hostile makes a file of a few kinds of lines, each with pieces that are repeated, and a value for its secrets.
func hostile(r *rand.Rand) (text, value string) {
	one := func(of ...string) string { return of[r.IntN(len(of))] }
	often := func(s string, bytes int) string { return strings.Repeat(s, max(1, bytes>>r.IntN(14)/max(1, len(s)))) }
	piece := func() string {
		if r.IntN(3) > 0 {
			return one("a", "a=", "&", "/", " ", "${A}", "${B}", "${A:-}", "$A", "${N}", "secret(S)", "&a=urlencode(S)", "secret(S|json),", " secret(S|b64)", "secret(S|default 'a b')")
		}
		return one("_", "'", `\`, "\n", `"`, "`", "$", "$$", "$(", "${", "${A:-", "#", " #", "\r", "=", "’", `\n`, `\"`, "\\\n", "\nA=", "\n#", "\nexport ", "{{", "enc(", "enc(A)", "DSV_END", "\x01", "*", ":~")
	}
	for i := range 1 + r.IntN(3) {
		q := one("", `"`, "'")
		line := one("", "", "export ") + "ABC"[i:i+1] + one("", "", "", strings.Repeat("x", 250)) + "=" + q + one("", "https://h/?", "${A}", "${B}", "[") +
			often(piece(), 64<<10) + often(piece()+piece(), 64<<10) + q + "\n"
		text += one(line, often(line, 256<<10))
	}
	return text, often(piece()+piece(), 256<<10)
}

var maxBytesPerStep = 16.0

// A node ends the work on a file after so many steps. That protects it only if no file does much that is not counted.
func TestStepsBoundTimeAndMemory(t *testing.T) {
	plain := []byte(strings.Repeat("a", 1<<20))
	perByte := float64(busy(func() { jsLine.FindSubmatch(append([]byte("A="), plain...)) })) / (1 << 20) // the slowest look at a byte, on this machine
	var rendered, ended int
	var slowest, largest float64
	for seed := range *hostileFiles {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		text, value := hostile(r)
		to := Dialect{dialects[r.IntN(len(dialects))], "env"}
		steps, most := 1<<20, 4<<20 // the first million stand for what a small file may take, like maxFilled
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		took := busy(func() {
			_ = Metered(func(m Meter) error {
				if f, _ := m.Parse([]byte(text)); f != nil {
					plan, _ := f.Template(nil, false)
					if out, _ := RenderTemplate(plan.Template, Lookup(dsv.Namespace{}, time.Time{}, map[string]dsv.Secret{"S": dsv.SecretOf([]byte(value))}), to, m); len(out) > 0 {
						rendered++
					}
				}
				return nil
			}, func(more int) error {
				if steps+more > most {
					ended++
					return errors.New("too much")
				}
				steps += more
				return nil
			})
		})
		runtime.ReadMemStats(&after)
		looks, bytes := float64(took)/perByte/float64(steps), float64(after.TotalAlloc-before.TotalAlloc)/float64(steps)
		if slowest, largest = max(slowest, looks), max(largest, bytes); looks > 10 || bytes > maxBytesPerStep {
			t.Errorf("file %d for %s: a step takes %.1f looks at a byte, and allocates %.1f bytes: %.90q, %.20q", seed, to.resolved().name, looks, bytes, text, value)
		}
	}
	t.Logf("%d rendered, %d ended; a step took %.0f ns and allocated %.1f bytes at most", rendered, ended, slowest*perByte, largest)
	if min(rendered, ended) < *hostileFiles/20 {
		t.Error("these files prove little")
	}
}

// Docker's reader once made an entry of each line of such a value, which took a gigabyte.
func TestManyLinesForDockerTakeLittleMemory(t *testing.T) {
	var before, after runtime.MemStats
	text := "U='" + strings.Repeat("a\n", 2000) + "'\nA=" + strings.Repeat("${U}", 1000) + "\n"
	runtime.ReadMemStats(&before)
	_, faults := RenderTemplate([]byte(text), nil, Dialect{docker, "env"}, nil)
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

// Each line that uses a variable gets a fault with that variable's reference in it, default and all.
func TestFaultsThatRepeatAnotherLineAreCounted(t *testing.T) {
	text := "A=secret(S|default '" + strings.Repeat("<", 1000) + "')\n" + strings.Repeat("B='a://x?a=$A'\n", 500)
	steps, said := 0, 0
	_ = Metered(func(m Meter) error {
		_, faults := RenderTemplate([]byte(text), Lookup(dsv.Namespace{}, time.Time{}, map[string]dsv.Secret{"S": dsv.SecretOf([]byte("p@ss"))}), Dialect{smart, "env"}, m)
		for _, f := range faults {
			said += len(f.Detail)
		}
		return nil
	}, func(more int) error { steps += more; return nil })
	if said < 500*1000 || steps < said {
		t.Errorf("%d bytes of faults in %d steps", said, steps)
	}
}
