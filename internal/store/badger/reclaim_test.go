package badger

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	badgerdb "github.com/dgraph-io/badger/v4"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/patched"
)

func tableBytes(s *Store) (bytes int64) {
	for _, level := range s.db.Levels() {
		bytes += level.Size
	}
	return bytes
}

func deleteRows(t *testing.T, s *Store, prefix string) {
	tx := begin(t, s, store.ReadWrite)
	_, err := tx.DeletePrefix([]byte(prefix))
	must(t, errors.Join(err, tx.Commit()))
}

func TestAFullDiskGetsTheSpaceOfDeletedRowsBack(t *testing.T) {
	patched.Require(t, Patched())
	synctest.Test(t, func(t *testing.T) {
		const floor = 512 << 20
		var free atomic.Int64
		free.Store(10 * floor)
		s := openTest(t, t.TempDir(), Options{FreeFloor: floor, free: func(string) (int64, error) { return free.Load(), nil }})
		defer s.Close()
		put(t, s, "kept", "v")
		for i := range 10 {
			put(t, s, fmt.Sprint("large", i), strings.Repeat("x", 500_000))
		}
		time.Sleep(2 * reclaimInterval)
		free.Store(floor - 1)
		reader := begin(t, s, store.ReadOnly)
		deleteRows(t, s, "large1")
		time.Sleep(2 * reclaimInterval)
		value, err := reader.Get([]byte("large1"))
		must(t, errors.Join(err, reader.Abort()))
		same(t, "what an older transaction reads", len(value), 500_000)
		time.Sleep(2 * reclaimInterval)
		same(t, "the large rows in the tables", int(tableBytes(s)/500_000), 9)
	})
}

// The store has several levels, and each step is so small that tables must be cut.
func TestReclaimKeepsEveryLiveRowAndNoOther(t *testing.T) {
	patched.Require(t, Patched())
	const groups, rowsOfGroup, rowSize = 40, 20, 2000
	dir := t.TempDir()
	opt := Options{memTable: 1 << 20, tune: func(o *badgerdb.Options) {
		o.BaseLevelSize = 64 << 10
		o.BaseTableSize = 32 << 10
	}}
	s := openTest(t, dir, opt)
	random := rand.New(rand.NewPCG(1, 2))
	live := map[string]string{}
	for round := range 6 {
		for range groups / 2 {
			prefix := fmt.Sprintf("g%02d/", random.IntN(groups))
			if round > 1 && random.IntN(2) == 0 {
				deleteRows(t, s, prefix)
				delete(live, prefix)
				continue
			}
			live[prefix] = strings.Repeat(fmt.Sprint(round), rowSize)
			var rows []string
			for i := range rowsOfGroup {
				rows = append(rows, fmt.Sprint(prefix, i), live[prefix])
			}
			put(t, s, rows...)
		}
		must(t, s.reclaim(any(s.db).(reclaimer), 64<<10))
		same(t, "versions in the files", versions(s), len(live)*rowsOfGroup)
	}
	must(t, s.Close())

	s = openTest(t, dir, opt)
	defer s.Close()
	same(t, "intact", s.Intact(), true)
	tx := begin(t, s, store.ReadOnly)
	defer tx.Abort()
	rows, _, err := tx.Scan(nil, store.Page{})
	must(t, err)
	same(t, "rows", len(rows), len(live)*rowsOfGroup)
	for _, row := range rows {
		same(t, string(row.Key), string(row.Value), live[string(row.Key[:4])])
	}
}
