package disk

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Damage is one way to harm one class of files of a node that is not running.
type Damage struct {
	Files string // in the node's data directory
	How   string
	Kill  bool // the node was killed, not stopped: what is newest is in the write-ahead log
}

// ErrNoFile says that a node has no file of that class now, or that the one drawn is empty.
var ErrNoFile = errors.New("there is no such file")

// Do harms one file of the class, and returns its name.
func (d Damage) Do(r *rand.Rand, dataDir string) (string, error) {
	files, err := filepath.Glob(filepath.Join(dataDir, d.Files))
	if err != nil || len(files) == 0 {
		return "", errors.Join(err, fmt.Errorf("%s: %w", d.Files, ErrNoFile))
	}
	file := files[r.IntN(len(files))]
	if d.How == "gone" {
		return filepath.Base(file), os.Remove(file)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	if len(b) == 0 {
		return "", fmt.Errorf("%s: %w", d.Files, ErrNoFile)
	}
	return filepath.Base(file), os.WriteFile(file, ways()[d.How](r, b), 0o600)
}

// ways to change the bytes of a file, by name.
func ways() map[string]func(*rand.Rand, []byte) []byte {
	flip := func(r *rand.Rand, b []byte) []byte {
		b[r.IntN(cmp.Or(lastUsed(b), len(b)))] ^= 1 << r.IntN(8)
		return b
	}
	cut := func(r *rand.Rand, b []byte) []byte { return b[:r.IntN(max(1, lastUsed(b)))] }
	zero := func(_ *rand.Rand, b []byte) []byte { clear(b); return b }
	hole := func(r *rand.Rand, b []byte) []byte { // a block that was never written
		at := r.IntN(max(1, lastUsed(b)))
		clear(b[at:min(len(b), at+512)])
		return b
	}
	head := func(r *rand.Rand, b []byte) []byte { // where formats have numbers and lengths
		b[r.IntN(min(len(b), 28))] ^= 1 << r.IntN(8)
		return b
	}
	early := func(r *rand.Rand, b []byte) []byte { return b[:min(len(b), 28)] } // all of KEYREGISTRY but its keys
	none := func(*rand.Rand, []byte) []byte { return []byte{} }
	return map[string]func(*rand.Rand, []byte) []byte{"flip": flip, "head": head, "early": early, "cut": cut, "zero": zero, "hole": hole, "empty": none}
}

// Damages returns all cases.
func Damages() (all []Damage) {
	add := func(files string, kill bool, how ...string) {
		for _, x := range how {
			all = append(all, Damage{files, x, kill})
		}
	}
	add("store/*.sst", false, "flip", "flip", "flip", "cut", "zero", "hole", "empty", "gone")
	add("store/*.mem", true, "flip", "flip", "head", "cut", "zero", "hole", "empty", "gone")
	add("store/*.vlog", false, "head", "cut", "zero", "gone")
	add("store/MANIFEST", false, "flip", "head", "cut", "zero", "gone")
	add("store/MANIFEST", true, "cut", "gone") // tables go, newer rows stay
	add("store/*.sst", true, "flip", "gone")
	add("store/KEYREGISTRY", true, "gone")
	add("store/KEYREGISTRY", false, "flip", "cut", "early", "zero", "gone")
	add("store/DISCARD", false, "flip", "zero", "empty", "gone")
	add("store/CLEAN", false, "flip", "cut", "zero", "gone")
	add("root.check", false, "flip", "cut", "zero", "empty", "gone")
	return all
}

// lastUsed is the length of b without the zeros at its end: files are made
// longer than what is in them.
func lastUsed(b []byte) int {
	n := len(b)
	for n > 0 && b[n-1] == 0 {
		n--
	}
	return n
}

// refusalPattern matches what a node prints if it cannot use its disk, and captures the path to remove. A flipped bit
// can make a store look like one of another version. Such a store should normally be kept, but here it is known to be
// damaged.
var refusalPattern = regexp.MustCompile(`^dsvnode: .*(?: move (\S+/data/store) away| (\S+/data/root\.check) is damaged.* remove it| store in (\S+/data/store): .*another version of DSV)`)

// CheckNoCrash returns an error if the output of a process shows a crash of the Go runtime.
func CheckNoCrash(output string) error {
	for _, crash := range []string{"panic:", "goroutine ", "SIGSEGV", "SIGBUS", "fatal error"} {
		if at := strings.Index(output, crash); at >= 0 {
			return fmt.Errorf("it crashes (%s):\n%s", crash, output[max(0, at-500):min(len(output), at+2500)])
		}
	}
	return nil
}

// ParseRefusal reads the output of a node that has exited because of a damaged disk. The node must not have crashed,
// and its last line must name the path to remove.
func ParseRefusal(output, dataDir string) (away, last string, err error) {
	if err := CheckNoCrash(output); err != nil {
		return "", "", err
	}
	lines := strings.Split(strings.TrimSpace(output), "\n")
	last = lines[len(lines)-1]
	m := refusalPattern.FindStringSubmatch(last)
	if m == nil || !strings.HasPrefix(m[1]+m[2]+m[3], dataDir) {
		return "", last, fmt.Errorf("the last line does not say what to do: %s", last)
	}
	return m[1] + m[2] + m[3], last, nil
}
