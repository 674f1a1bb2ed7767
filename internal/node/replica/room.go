package replica

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// savedWriters is how many accounts a restart remembers, and saveEvery how many bytes of theirs it may forget.
	savedWriters = 64
	saveEvery    = 256 << 10
	// reportedWriters is how many accounts the other members hear of, and reportedNames how many bytes of namespaces
	// each has there.
	reportedWriters = 3
	reportedNames   = 300
	// minReportedBytes is the least that makes an account worth naming.
	minReportedBytes = 1 << 20
)

// ErrOverShare refuses a caller who has written its share of a disk that fills up. Test for it with IsOverShare.
var ErrOverShare = &dsv.Error{
	Kind:  dsv.KindDiskFull,
	Code:  dsv.CodeDiskFull,
	Field: "caller",
	Detail: "has written its share of disks that are filling up, so nothing took effect. " +
		"Destroy or purge what it has written: see docs/runbooks/disk-full.md",
}

// IsOverShare reports whether err is ErrOverShare, of this node or of another.
func IsOverShare(err error) bool {
	return dsv.KindOf(err) == dsv.KindDiskFull && dsv.AsError(err).Field == ErrOverShare.Field
}

// Removes reports whether an operation belongs to making room, and so is taken below the floor. That includes changes
// of limits and mounts, since a lock must be lifted before a purge.
func Removes(kind metapb.OpKind) bool {
	switch kind {
	case metapb.OpKind_DELETE, metapb.OpKind_DELETE_VERSIONS, metapb.OpKind_DESTROY, metapb.OpKind_PURGE,
		metapb.OpKind_SET_LIMITS, metapb.OpKind_SET_MOUNT:
		return true
	}
	return false
}

// FillsUp reports whether a member's free space is known, and below twice its floor.
func FillsUp(free, floor int64) bool { return 0 <= free && free < 2*floor }

// RemovalFloor returns the free space down to which a node takes removals, and applies the log. It is about what a store
// needs to give the space of deleted rows back.
func RemovalFloor(floor int64) int64 { return floor / 16 }

// room decides whose writes a disk takes while it fills up.
//
// An account may then have added half as much as is left above the floor. So the heaviest writer is refused first, and
// leaves twice its own share to the others. Requests that only remove something are counted apart, and have such a
// share of the space above RemovalFloor: they take space too, which the log and revocations need.
type room struct {
	db      *Database
	space   func() (free, floor int64)
	writers writers
}

func newRoom(db *Database, space func() (free, floor int64)) *room {
	if space == nil {
		space = func() (int64, int64) { return -1, 0 }
	}
	return &room{db: db, space: space, writers: writers{accounts: map[string]*writer{}, faded: time.Now()}}
}

// share returns how many bytes an account may have added to a disk, of which low bytes must stay free.
func share(free, low int64) int64 { return (free - low) / 2 }

// belowFloor reports whether the disk takes only removals.
func (r *room) belowFloor() bool {
	free, floor := r.space()
	return 0 <= free && free < floor
}

// admit counts a request against its account, or refuses it. free and floor are what space has returned.
func (r *room) admit(q *checkedPrepare, free, floor int64) error {
	size := int64(q.staged.Bytes) + int64(len(q.Bytes))
	limit := int64(math.MaxInt64)
	switch {
	case floor == 0, q.onlyRemoves() && !FillsUp(free, floor):
		return nil
	case q.onlyRemoves() && r.writers.addRemoval(q.Account, size, share(free, RemovalFloor(floor))):
		return nil
	case q.onlyRemoves(), 0 <= free && free < floor:
		return r.db.clientError(store.ErrDiskFull)
	case FillsUp(free, floor):
		limit = share(free, floor)
	}
	if !r.writers.add(q.Account, q.NS, size, limit) {
		return ErrOverShare
	}
	return nil
}

func (q *checkedPrepare) onlyRemoves() bool {
	return !slices.ContainsFunc(q.Msg.GetOps(), func(o *metapb.Op) bool { return !Removes(o.GetKind()) })
}

// load reads the counts of the last run. A damaged row only costs those counts.
func (r *room) load(tx store.Txn) error {
	row, err := store.Value(tx, state.WritersKey())
	saved := new(wire.Writers)
	if row != nil && wire.Unmarshal(row, saved, savedWriters*(2*maxNamespaces+2)) == nil {
		r.writers.restore(saved)
	}
	return err
}

// save lets the counts fade, and stores them if they have changed enough.
func (r *room) save(ctx context.Context) error {
	r.writers.fade(time.Now())
	if !r.writers.takeChanged(saveEvery) {
		return nil
	}
	row := wire.Marshal(r.writers.heaviest(savedWriters))
	return r.db.transact(ctx, store.ReadWriteReserve, noSync, func(tx store.Txn) error {
		return tx.Put(state.WritersKey(), row)
	})
}

// report returns the encoded heaviest writers while the disk fills up, and otherwise nil.
func (r *room) report() []byte {
	free, floor := r.space()
	if !FillsUp(free, floor) {
		return nil
	}
	heavy := lists.FilterMap(r.writers.heaviest(reportedWriters).Writers, func(w *wire.Writer) (*wire.Writer, bool) {
		// An account is refused a little before it has reached its share, by the size of its next write.
		w.Refused = w.Bytes+dsv.MaxValue > share(free, floor)
		size := 0
		w.Namespaces = slices.DeleteFunc(w.Namespaces, func(ns *wire.NamespaceBytes) bool {
			size += len(ns.Name)
			return size > reportedNames
		})
		// If the disk would stay below its floor without the account, something else has filled it.
		return w, w.Bytes >= max(minReportedBytes, floor-free)
	})
	return wire.Marshal(&wire.Writers{Writers: heavy})
}

// WritersIn returns the heaviest writers that a member reports. It returns nil if the report is malformed.
func WritersIn(info *wire.Info) []*wire.Writer {
	reported := new(wire.Writers)
	if wire.Unmarshal(info.GetWriters(), reported, reportedWriters*(2*maxNamespaces+2)) != nil {
		return nil
	}
	return reported.Writers[:min(len(reported.Writers), reportedWriters)]
}
