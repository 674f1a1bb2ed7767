package replica

import (
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store/state"
)

// stagedIndex finds the staged transactions of one partition by key and by age. A scan of the staged rows would be
// slow: the store keeps removed rows until it compacts. It also knows which row has each transaction.
//
// The index always has at least the transactions that have a row. One is added before
// its row is written, and removed after the removal of the row is committed. So a read
// must use the index first and take its snapshot afterwards. A transaction that is in
// neither was then decided in the snapshot, or staged after the read began.
type stagedIndex struct {
	mu     sync.Mutex
	txs    map[dsv.TxID]*stagedEntry
	byPath map[dsv.Path][]dsv.TxID // without the operations that change no value
}

type stagedEntry struct {
	row     *state.Staged // as it was first stored
	key     []byte        // of its row in the store; nil until that is chosen
	paths   []dsv.Path
	since   time.Time
	writing bool // its rows are being written
}

func newStagedIndex() *stagedIndex {
	return &stagedIndex{txs: map[dsv.TxID]*stagedEntry{}, byPath: map[dsv.Path][]dsv.TxID{}}
}

// beginWrite adds a transaction whose rows are about to be written.
func (x *stagedIndex) beginWrite(t dsv.TxID, row *state.Staged, paths []dsv.Path, since time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, ok := x.txs[t]; ok { // It is left over from a write that failed.
		x.removeLocked(t)
	}
	x.txs[t] = &stagedEntry{row: row, paths: paths, since: since, writing: true}
	for _, p := range paths {
		x.byPath[p] = append(x.byPath[p], t)
	}
}

// setRowKey notes which row has a transaction, after beginWrite and before that row is written.
func (x *stagedIndex) setRowKey(t dsv.TxID, key []byte) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.txs[t].key = key
}

// endWrite ends the write that beginWrite has announced. If that has failed, the transaction is removed.
func (x *stagedIndex) endWrite(t dsv.TxID, succeeded bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if e := x.txs[t]; e != nil {
		e.writing = false
		if !succeeded {
			x.removeLocked(t)
		}
	}
}

// remove removes a transaction after the removal of its rows is committed.
func (x *stagedIndex) remove(t dsv.TxID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if e := x.txs[t]; e != nil && !e.writing {
		x.removeLocked(t)
	}
}

func (x *stagedIndex) removeLocked(t dsv.TxID) {
	for _, p := range x.txs[t].paths {
		x.byPath[p] = slices.DeleteFunc(x.byPath[p], func(other dsv.TxID) bool { return other == t })
		if len(x.byPath[p]) == 0 {
			delete(x.byPath, p)
		}
	}
	delete(x.txs, t)
}

// len returns how many transactions are staged.
func (x *stagedIndex) len() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.txs)
}

func (x *stagedIndex) empty() bool { return x.len() == 0 }

// rowKey returns the key of the row that may have a transaction, or nil if none has it.
func (x *stagedIndex) rowKey(t dsv.TxID) []byte {
	x.mu.Lock()
	defer x.mu.Unlock()
	if e := x.txs[t]; e != nil {
		return e.key
	}
	return nil
}

// hasPath reports whether a transaction is staged for exactly this path.
func (x *stagedIndex) hasPath(p dsv.Path) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.byPath[p]) > 0
}

// lookupExact returns up to MaxStaged transactions that are staged for exactly this path.
func (x *stagedIndex) lookupExact(p dsv.Path) []dsv.TxID {
	x.mu.Lock()
	defer x.mu.Unlock()
	list := x.byPath[p]
	return slices.Clone(list[:min(len(list), MaxStaged)])
}

// lookup returns the transactions that are staged for a key, or for a namespace if p has no key: all, or MaxStaged of
// them.
func (x *stagedIndex) lookup(p dsv.Path) []dsv.TxID {
	if !p.Key.IsZero() {
		return x.lookupExact(p)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	var out []dsv.TxID
	for t, e := range x.txs {
		if len(e.paths) > 0 && e.paths[0].NS == p.NS { // All its paths are in one namespace.
			out = append(out, t)
			if len(out) == MaxStaged {
				break
			}
		}
	}
	return out
}

// olderThan returns up to limit transactions with an earlier T0 than t0, without those whose rows are being written.
func (x *stagedIndex) olderThan(t0 int64, limit int) (out []dsv.TxID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for t, e := range x.txs {
		if t.T0 < t0 && !e.writing {
			out = append(out, t)
			if len(out) == limit {
				break
			}
		}
	}
	return out
}

// overdue reports whether a change has been undecided for a minute by this node's clock. Only the log's clock
// expires a transaction, so the brokers could stop that clock, withhold a COMMIT, and append it after later writes.
func (e *stagedEntry) overdue() bool { return len(e.paths) > 0 && time.Since(e.since) > time.Minute }

// blocked reports whether a change of a key is overdue.
func (x *stagedIndex) blocked(p dsv.Path) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.ContainsFunc(x.byPath[p], func(t dsv.TxID) bool { return x.txs[t].overdue() })
}

// anyOverdue returns an overdue transaction, if there is one.
func (x *stagedIndex) anyOverdue() (dsv.TxID, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for t, e := range x.txs {
		if e.overdue() {
			return t, true
		}
	}
	return dsv.TxID{}, false
}
