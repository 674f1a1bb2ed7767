package badger

import (
	"testing"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/storetest"
	"github.com/dsvault/dsv/tests/kit/long"
)

func TestConformance(t *testing.T) {
	long.Slow(t)
	inMemory := func(*testing.T) (store.Store, func() store.Store) { return OpenMemory(), nil }
	t.Run("memory", storetest.Backend{New: inMemory, InProcess: true, MaxKey: store.MaxKey, Steps: long.Choose(500, 3000)}.Run)
	t.Run("badger", storetest.Backend{New: onDisk, InProcess: true, MaxKey: store.MaxKey, Steps: long.Choose(300, 2000)}.Run)
}

// onDisk returns a store that by turns is closed and dies. It comes back with a small memtable, so that it flushes.
func onDisk(t *testing.T) (store.Store, func() store.Store) {
	dir := t.TempDir()
	s := openTest(t, dir, Options{})
	dies := false
	return s, func() store.Store {
		if dies {
			dir = copyDir(t, dir)
		}
		dies = !dies
		must(t, s.Close())
		s = openTest(t, dir, Options{memTable: 1 << 20})
		return s
	}
}
