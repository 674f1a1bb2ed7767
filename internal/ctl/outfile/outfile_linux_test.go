package outfile

import (
	"bytes"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A file with two names is rewritten in place, as a bind mount is.
func TestAReaderGetsAWholeValueOfAFileThatCannotBeReplaced(t *testing.T) {
	name := filepath.Join(t.TempDir(), "value")
	values := [][]byte{bytes.Repeat([]byte("a"), 1<<20), bytes.Repeat([]byte("b"), 1<<10)}
	noError(t, os.WriteFile(name, values[0], 0o600))
	noError(t, os.Link(name, name+".link"))

	var done atomic.Bool
	var reader sync.WaitGroup
	defer reader.Wait()
	defer done.Store(true)
	reader.Go(func() {
		for ; !done.Load(); time.Sleep(200 * time.Microsecond) {
			got, err := os.ReadFile(name + ".link")
			if !bytes.Equal(got, values[0]) && !bytes.Equal(got, values[1]) {
				t.Errorf("a reader got %d bytes that are neither value: %v", len(got), err)
				return
			}
		}
	})
	for i := range 40 {
		file, err := Prepare(t.Context(), name, 0, 0)
		noError(t, err)
		noError(t, file.Commit(values[i%2]))
	}
}
