package replica

import (
	"hash/maphash"
	"sync"

	"github.com/dsvault/dsv"
)

const (
	// journalSize is how many changes a node remembers, which takes about 4 MB.
	journalSize = 1 << 15
	// changeSlots is how many slots the namespaces of a partition share. A cluster may have only one partition.
	changeSlots = 4096
)

// changeSeed is random, so that nobody can choose a namespace whose watch reveals the writes to somebody else's.
var changeSeed = maphash.MakeSeed()

// journal remembers the newest changes in a ring. Each change links to the one before it in its slot and in its
// partition, so a search passes no changes of others. It is safe for concurrent use.
type journal struct {
	mu     sync.RWMutex
	size   uint64
	count  uint64   // of all changes so far
	ring   []change // the change with the number n is at (n-1) % size
	newest []newestChanges
}

// newestChanges has the ends of the chains of one partition.
type newestChanges struct {
	inPartition link
	inSlot      [changeSlots]link // by the hash of a namespace
}

// change is one committed operation. Its key is zero if it concerns the namespace itself.
type change struct {
	path        dsv.Path
	inPartition link
	inSlot      link
}

// link points to a change, and keeps its offset after the ring has dropped it. The zero link ends a chain.
type link struct {
	number uint64
	offset int64
}

func newJournal(partitions int, size uint64) *journal {
	return &journal{size: size, newest: make([]newestChanges, partitions)}
}

func (j *journal) slot(p dsv.Partition, ns dsv.Namespace) *link {
	return &j.newest[p].inSlot[maphash.String(changeSeed, ns.String())%changeSlots]
}

// add remembers a change. The offsets of a partition must not fall.
func (j *journal) add(at dsv.Position, path dsv.Path) {
	j.mu.Lock()
	defer j.mu.Unlock()
	inPartition := &j.newest[at.Partition].inPartition
	inSlot := j.slot(at.Partition, path.NS)
	if j.count < j.size {
		j.ring = append(j.ring, change{})
	}
	j.ring[j.count%j.size] = change{path: path, inPartition: *inPartition, inSlot: *inSlot}
	j.count++
	*inPartition = link{j.count, at.Offset}
	*inSlot = *inPartition
}

// last returns the offset of the newest change in the slot of a namespace, or 0.
func (j *journal) last(p dsv.Partition, ns dsv.Namespace) int64 {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.slot(p, ns).offset
}

// keys returns the keys of a namespace that have changed after an offset, once for each change. It returns false if the
// ring may have dropped one.
func (j *journal) keys(p dsv.Partition, ns dsv.Namespace, since int64) (keys []dsv.Key, complete bool) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	complete = j.follow(*j.slot(p, ns), since, func(c *change) link {
		if c.path.NS == ns && !c.path.Key.IsZero() {
			keys = append(keys, c.path.Key)
		}
		return c.inSlot
	})
	return keys, complete
}

// namespaces returns those of a partition that have changed after an offset, and false if the ring has dropped one.
func (j *journal) namespaces(p dsv.Partition, since int64) (changed map[dsv.Namespace]bool, complete bool) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	changed = map[dsv.Namespace]bool{}
	complete = j.follow(j.newest[p].inPartition, since, func(c *change) link {
		changed[c.path.NS] = true
		return c.inPartition
	})
	return changed, complete
}

// follow visits a chain back to the offset since, and reports whether the ring still has all of that.
func (j *journal) follow(l link, since int64, visit func(*change) (next link)) bool {
	for l.number != 0 && l.offset > since {
		if j.count-l.number >= j.size {
			return false
		}
		l = visit(&j.ring[(l.number-1)%j.size])
	}
	return true
}
