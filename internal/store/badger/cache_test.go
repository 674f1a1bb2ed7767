package badger

import (
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/rowcache"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A counter that is read back at once, by others than who wrote it, never goes
// back, whether it comes from the cache or from Badger.
func TestCacheWhileWriting(t *testing.T) {
	long.Only(t)
	s := openTest(t, t.TempDir(), Options{memTable: 1 << 20})
	defer s.Close()
	var told atomic.Uint64
	var wg sync.WaitGroup
	stop := make(chan struct{})
	for range 3 {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				least := told.Load()
				tx := begin(t, s, store.ReadOnly)
				n, err := tx.Get([]byte("n"))
				if err == nil && binary.BigEndian.Uint64(n) < least || err != nil && (least > 0 || !errors.Is(err, store.ErrNotFound)) {
					t.Errorf("%x, %v, after %d was told", n, err, least)
				}
				_ = tx.Abort()
			}
		})
	}
	for i := range uint64(5000) {
		tx := begin(t, s, store.ReadWrite)
		size := 8
		if i%5 == 0 { // too large to keep
			size += rowcache.MaxValue
		}
		value := make([]byte, size)
		binary.BigEndian.PutUint64(value, i)
		must(t, tx.Put([]byte("n"), value))
		must(t, tx.CommitNoSync())
		told.Store(i)
	}
	close(stop)
	wg.Wait()
}
