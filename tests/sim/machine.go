package sim

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/overlay/exact"
)

// machine is the wall clock and the disk of a node. They have an effect only if exact.Enabled is true.
type machine struct {
	nodeID dsv.NodeID
	skew   time.Duration // by so much its clock is ahead

	dir string // its data directory
	files

	slowest time.Duration    // a sync takes up to that long
	hangs   bool             // no sync ends
	fails   bool             // each sync fails
	full    bool             // it has no room
	off     bool             // the process has ended, and no sync of it counts
	synced  map[string]int64 // how many bytes of each write-ahead log are durable
}

// Skew is for the runtime.
func (m *machine) Skew() int64 { return int64(m.skew) }

// enter puts this goroutine on the machine until it calls leave, and those that it starts meanwhile for good.
func (m *machine) enter() (leave func()) {
	old := *exact.Here()
	*exact.Here() = m
	return func() { *exact.Here() = old }
}

// mounted has the machines by the names of their data directories, if exact.Enabled is true.
var mounted = map[string]*machine{}

// powerOn prepares the machine for a new process.
func (m *machine) powerOn(id dsv.NodeID, data string) {
	if exact.Enabled {
		m.nodeID = id
		m.off, m.synced, m.refused, mounted[data] = false, map[string]int64{}, 0, m
		if m.dir != data {
			m.dir = data
			m.settle()
		}
		m.skew = max(m.skew, -time.Minute) // a node refuses to start before its certificate begins
	}
}

// written returns where the entries of a write-ahead log end, which is not before from. They are encrypted, and zeros follow them.
func written(f *os.File, from int64) int64 {
	for page := make([]byte, 2048); ; from += int64(len(page)) - 64 {
		n, _ := f.ReadAt(page, from) // Badger empties a log that it has done with
		if used := len(bytes.TrimRight(page[:n], "\x00")); used <= len(page)-64 {
			return from + int64(used)
		}
	}
}

// loseUnsynced does to the store of a process that has ended what a power cut may do: each write-ahead log loses some or all
// of the sectors that were not synced. It returns how many bytes those had.
func (w *world) loseUnsynced(s *slot, rnd *rand.Rand) (lost int64) {
	logs, err := filepath.Glob(filepath.Join(s.data, "store", "*.mem"))
	w.must(err)
	for _, path := range logs {
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		w.must(err)
		from, known := s.synced[filepath.Base(path)]
		if end := written(f, from); known && end > from {
			from = max(from, (from+rnd.Int64N(end-from)*rnd.Int64N(2))&^511)
			_, err = f.WriteAt(make([]byte, end-from), from)
			w.must(err)
			lost += end - from
		}
		w.must(f.Close())
	}
	return lost
}
