package audit

import (
	"runtime"
	"sync"
	"time"
)

// group has the entries of concurrent requests to this node, which share one write.
type group struct {
	entries []freshEntry

	done     chan struct{} // is closed once sequence and err are set
	sequence uint64
	err      error
}

// groups has the group that further requests can join. It is safe for concurrent use.
type groups struct {
	mu   sync.Mutex
	open *group
}

// join adds entries to the open group, which keeps the slice. The first to join must close and write the group.
func (gs *groups) join(entries []freshEntry) (_ *group, isFirst bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.open == nil {
		gs.open = &group{entries: entries, done: make(chan struct{})}
		return gs.open, true
	}
	gs.open.entries = append(gs.open.entries, entries...)
	return gs.open, false
}

func (gs *groups) close() {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.open = nil
}

// writeInGroup writes entries with those of all requests that come before the writer is free, and returns the highest
// sequence number of the group. It gives up if the disk hangs.
func (l *Log) writeInGroup(entries []freshEntry) (uint64, error) {
	g, isFirst := l.groups.join(entries)
	if !isFirst {
		<-g.done
		return g.sequence, g.err
	}
	defer close(g.done)
	runtime.Gosched() // Requests that are ready to run can join first.
	g.err = l.writer.lock()
	l.groups.close()
	if g.err == nil {
		now := time.Now().UnixMicro()
		g.sequence, g.err = l.writer.unlockAfter(func() (uint64, error) { return l.writeWithinBudget(g.entries, now) })
	}
	return g.sequence, g.err
}
