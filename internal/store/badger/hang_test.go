package badger

import (
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/store"
)

// A disk that hangs gives no error. It may take writes into its cache, and never sync them.
func TestASyncThatHangs(t *testing.T) {
	if !ownSync {
		t.Skip("Badger syncs by itself here")
	}
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var takes atomic.Int64
		s := openTest(t, dir, Options{memTable: 1 << 20, fsync: func(*os.File) error { time.Sleep(time.Duration(takes.Load())); return nil }})
		defer s.Close()
		takes.Store(int64(5 * time.Second))
		go put(t, s, "k", "v")
		for i, want := range []bool{false, true, false} {
			if time.Sleep(2 * time.Second); s.Stalled() != want {
				t.Errorf("after %d seconds it hangs: %v", 2*i+2, !want)
			}
		}
		takes.Store(0)
		tx := begin(t, s, store.ReadWrite) // it may hang in a read
		if time.Sleep(4 * time.Second); !s.Stalled() || tx.Abort() != nil || s.Stalled() {
			t.Error("a transaction that keeps all others from writing does not count, or still does")
		}
	})
}
