// Package ledger records what the clients of a real cluster were told, and checks the cluster against it: an
// acknowledged write is there, a refused one is not, an unknown outcome settles, and no read is stale.
//
// Writes are recognized by their values, so each write to a secret needs a value of its own.
package ledger

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// Result is the kind of answer that a client got to its request.
type Result int

// The results.
const (
	Acknowledged Result = iota
	Rejected            // 404, 409, 410 or 412: the state of the secret forbids the write.
	Refused             // 429, 503 or 507, or never sent: the write has had no effect.
	Unknown             // 504: the ID of the operation settles it.
	Unanswered          // The connection broke after the request.
	Unexpected          // No request should get this answer, and Check fails.
)

// ResultOf classifies the error of a client.
func ResultOf(err error) Result {
	if err == nil {
		return Acknowledged
	}
	switch e := dsv.AsError(err); e.Kind {
	case dsv.KindNotFound, dsv.KindConflict, dsv.KindGone, dsv.KindPrecondition:
		return Rejected
	case dsv.KindUnavailable, dsv.KindTooMany, dsv.KindDiskFull:
		return Refused
	case dsv.KindUnknownOutcome:
		if e.Code == client.CodeUnreachable {
			return Unanswered
		}
		return Unknown
	}
	return Unexpected
}

// Write is one write and its answer.
type Write struct {
	Path    dsv.Path
	Value   string
	Delete  bool // A delete makes no version, and its Value only identifies it.
	Result  Result
	Version uint64 // if it is acknowledged
	Err     error
	Began   time.Time
	Took    time.Duration
	Outcome dsv.Outcome // what the nodes told Check about a 504
}

// Node is the part of a *client.Client with which the ledger reads.
type Node interface {
	Get(context.Context, dsv.Path, *dsv.ReadOptions) (dsv.Found, error)
	Operation(context.Context, dsv.TxID) (dsv.Outcome, error)
	Shards(context.Context, dsv.Path) (dsv.Shards, error)
}

// Ledger is safe for concurrent use. Its zero value is empty.
type Ledger struct {
	mu         sync.Mutex
	writes     []Write
	counts     [Unexpected + 1]int
	newest     map[dsv.Path]int // the index of the acknowledged write with the highest version
	deleted    map[dsv.Path]bool
	wrongReads []error
}

// Add records writes that have been answered.
func (l *Ledger) Add(writes ...Write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range writes {
		l.add(w)
	}
}

func (l *Ledger) add(w Write) {
	if l.newest == nil {
		l.newest = map[dsv.Path]int{}
		l.deleted = map[dsv.Path]bool{}
	}
	i, known := l.newest[w.Path]
	switch {
	case w.Delete:
		l.deleted[w.Path] = l.deleted[w.Path] || w.Result != Refused && w.Result != Rejected
	case w.Result == Acknowledged && (!known || w.Version > l.writes[i].Version):
		l.newest[w.Path] = len(l.writes)
	}
	l.writes = append(l.writes, w)
	l.counts[w.Result]++
}

// WriteFunc is the method Create, Update or Put of a client.
type WriteFunc func(context.Context, dsv.Path, dsv.Secret, *client.WriteOptions) (dsv.Written, error)

// Write writes a value, and records the answer.
func (l *Ledger) Write(ctx context.Context, write WriteFunc, p dsv.Path, value string) Write {
	began := time.Now()
	written, err := write(ctx, p, dsv.SecretOf([]byte(value)), nil)
	w := Write{Path: p, Value: value, Result: ResultOf(err), Version: written.Version, Err: err, Began: began, Took: time.Since(began)}
	l.Add(w)
	return w
}

// Read makes a strict read, which must give at least the version that was acknowledged before it began. A stale or
// wrong answer is an error here, and again in Check. A delete of the secret must not be under way.
func (l *Ledger) Read(ctx context.Context, node Node, p dsv.Path) error {
	var want Write
	l.mu.Lock()
	if i, known := l.newest[p]; known {
		want = l.writes[i]
	}
	mayLack := want.Version == 0 || l.deleted[p]
	l.mu.Unlock()

	found, err := node.Get(ctx, p, nil)
	switch {
	case err != nil && (mayLack || !isAbsent(err)):
		return err
	case found.Version < want.Version:
		err = fmt.Errorf("%s: %w: it gives version %d after version %d was acknowledged", p, ErrStale, found.Version, want.Version)
	case found.Version == want.Version && string(found.Value.Reveal()) != want.Value:
		err = fmt.Errorf("%s: %w: version %d has another value", p, ErrLost, want.Version)
	default:
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wrongReads = append(l.wrongReads, err)
	return err
}

func isAbsent(err error) bool {
	return err != nil && (dsv.KindOf(err) == dsv.KindNotFound || dsv.KindOf(err) == dsv.KindGone)
}

// Count returns the number of writes with a result.
func (l *Ledger) Count(f Result) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts[f]
}

// Writes returns all writes, in the order of their answers.
func (l *Ledger) Writes() []Write {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.writes)
}

// Values returns the newest acknowledged value of each secret.
func (l *Ledger) Values() map[dsv.Path]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	values := make(map[dsv.Path]string, len(l.newest))
	for p, i := range l.newest {
		values[p] = l.writes[i].Value
	}
	return values
}

// Remove takes the writes that match out of the ledger, and returns them.
func (l *Ledger) Remove(match func(Write) bool) (removed []Write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.writes
	l.writes = nil
	l.newest = nil
	l.deleted = nil
	clear(l.counts[:])
	for _, w := range all {
		if match(w) {
			removed = append(removed, w)
		} else {
			l.add(w)
		}
	}
	return removed
}
