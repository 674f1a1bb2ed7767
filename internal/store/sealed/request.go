package sealed

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

const (
	// maxSnapshots bounds the connections that a burst of scans opens.
	maxSnapshots = 16
	// snapshotSlotTime is how long a snapshot counts toward maxSnapshots, so that backups and checkpoints do not shut
	// requests out.
	snapshotSlotTime = 250 * time.Millisecond
)

// request reads from a snapshot.
type request func(context.Context, driver.Snapshot) error

func (r request) run(ctx context.Context, snapshot driver.Snapshot) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return r(ctx, snapshot)
}

// retry repeats an attempt to read for as long as the transaction may wait.
//
// If it fails, it ends the transaction: a caller that overlooks the error cannot commit what it has concluded.
func (t *txn) retry(attempt func() error) error {
	timeout := idleTimeout
	if t.mode == store.ReadOnly {
		timeout = unreachableAfter
	}
	err := t.s.retry(timeout, attempt)
	if err == nil {
		return nil
	}
	if t.mode != store.ReadOnly && errors.Is(err, store.ErrUnreachable) {
		err = fmt.Errorf("%w: %w", store.ErrExpired, err)
	}
	t.end(err)
	return err
}

// accepts notes that the head was checked, and reports whether the transaction may use what was read with that head.
// Any state will do for a writer, since all that can have changed is in t.queued. A reader needs its own revision.
func (t *txn) accepts(found *head) bool {
	t.checked = true
	t.overtaken = t.mode == store.ReadOnly && found.Commit != t.revision
	return !t.overtaken
}

// needsPin reports whether a reader must use its pin, because the database has moved past its revision.
func (t *txn) needsPin() bool {
	return t.mode == store.ReadOnly && t.checked && (t.overtaken || t.revision < t.s.head.Load().Commit)
}

// readNewest reads a key of the database and the head in one request, or only the head if the key is nil. It reports
// whether the value is valid at the transaction's revision.
func (t *txn) readNewest(key []byte) (value []byte, valid bool, err error) {
	var got readResult
	err = t.retry(func() (err error) {
		if t.mode == store.ReadOnly {
			got, err = t.s.gets.do(key)
		} else {
			got, err = t.s.get([][]byte{key}) // Waiting for a batch would hold up all other writers too.
		}
		return err
	})
	if err != nil {
		return nil, false, err
	}
	return got.values[string(key)], t.accepts(got.head), nil
}

// checkHead makes sure that the transaction has checked the head, also if it has read nothing from the database.
func (t *txn) checkHead() (err error) {
	if !t.checked {
		_, _, err = t.readNewest(nil)
	}
	return err
}

// runOnSnapshot runs a request on the transaction's own snapshot, so that a long one delays nobody else. If the
// database has moved past a reader's revision, it uses the reader's pin.
func (t *txn) runOnSnapshot(r request) error {
	return t.retry(func() error {
		if t.snapshot == nil && !t.needsPin() {
			if err := t.openSnapshot(); err != nil {
				return err
			}
		}
		switch {
		case t.snapshot != nil:
			err := r.run(t.s.ctx, t.snapshot)
			if err != nil {
				t.closeSnapshot()
			}
			return err
		case t.pin != nil:
			return t.pin.run(t.s.ctx, r)
		}
		return errSnapshotLost
	})
}

// openSnapshot makes one attempt to get a snapshot, and keeps it in place of the pin if it has a revision that the
// transaction can use.
func (t *txn) openSnapshot() error {
	if t.mode == store.ReadOnly && t.release == nil {
		if err := t.s.acquire(context.Background(), t.s.snapshots); err != nil {
			return err
		}
		t.release = sync.OnceFunc(func() { <-t.s.snapshots })
		t.timer = time.AfterFunc(snapshotSlotTime, t.release)
	}
	snapshot, found, err := t.s.snapshot()
	if err != nil {
		return err
	}
	if !t.accepts(found) {
		snapshot.Close()
		return nil
	}
	t.snapshot = snapshot
	t.releasePin()
	return nil
}

func (t *txn) closeSnapshot() {
	if t.snapshot != nil {
		t.snapshot.Close()
		t.snapshot = nil
	}
}

func (t *txn) releasePin() {
	if t.pin != nil {
		t.pin.release()
		t.pin = nil
	}
}
