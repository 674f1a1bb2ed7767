package sim

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"time"
)

// files is what a machine knows of the files in its data directory, besides the write-ahead logs.
type files struct {
	changes []change         // of names, in their order, that no sync has made durable
	sizes   map[string]int64 // how long the files were before they got bytes that are not synced

	refusal syscall.Errno // EMFILE: no file opens. ENOSPC: none is made or written
	oneIn   int           // of so many such calls is refused
	until   time.Time     // the refusal ends then
	refused syscall.Errno // the last one that this process got

	freezeIn int       // after so many more calls
	atCommit bool      // or commits of its store, if this is set
	frozen   time.Time // since when no call ends
}

// change is a name that has come, gone, or got another file.
type change struct {
	path string
	undo func() error
}

func (f *files) refuses(e syscall.Errno) bool { return f.refusal == e && time.Now().Before(f.until) }

func (f *files) isFrozen() bool { return time.Since(f.frozen) < time.Second }

// loseChanges does what a power cut may do: files lose a last part of the bytes that were not synced, and the last
// changes of names are undone. It returns how many files and names that has hit.
func (w *world) loseChanges(f *files, rnd *rand.Rand) (hit int) {
	for _, path := range slices.Sorted(maps.Keys(f.sizes)) {
		if now, err := os.Stat(path); err == nil && now.Size() > f.sizes[path] {
			w.must(os.Truncate(path, f.sizes[path]+rnd.Int64N(now.Size()-f.sizes[path])*rnd.Int64N(2)))
			hit++
		}
	}
	for _, c := range slices.Backward(f.changes[rnd.IntN(len(f.changes)+1)*rnd.IntN(2):]) {
		if err := c.undo(); err == nil {
			hit++
		} else if !os.IsNotExist(err) { // else RemoveAll has taken it, which is not seen
			w.t.Fatalf("the change of %s cannot be undone: %v", c.path, err)
		}
	}
	f.settle()
	return hit
}

// settle says that all files are on the disk as they are.
func (f *files) settle() { f.changes, f.sizes = nil, map[string]int64{} }
