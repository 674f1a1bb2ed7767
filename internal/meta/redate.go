package meta

// This file sets the time of a partition back. See "Setting the time back" in docs/design/protocol-log.md.

import (
	"bytes"
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// One step of a Redating writes about this much, which fits a transaction of the store.
const (
	redateRows  = 500
	redateBytes = 1 << 20
)

// TimeInRow returns T if a row of a partition's snapshot is its head.
func TimeInRow(row *metapb.Row) (t int64, isHead bool) {
	head := new(metapb.HeadRow)
	if !IsHeadRow(row.GetKey()) || proto.Unmarshal(row.GetValue(), head) != nil {
		return 0, false
	}
	return head.GetTUs(), true
}

// Redating moves T, and the dates of all changes that lie in the future, into the past. The dates of one secret keep
// their order. No record describes this change, so the result can only serve as the snapshot with which a rebuilt log
// begins.
type Redating struct {
	Secrets  int          // how many get new dates
	Expiries []LiveExpiry // of those, in the order of their names
	Deletes  []LateDelete // likewise

	p        dsv.Partition
	now      int64
	timeline timeline
	dates    map[dsv.Path]*secretDates
	edits    []rowEdit // that Step has yet to write
}

// LiveExpiry is the expiry of a secret's last version, where the wrong time has or may have affected it.
type LiveExpiry struct {
	Path    dsv.Path
	Version uint64 // see Version.PublicNumber
	Expires int64  // after the Redating
	// Doubtful means that the expiry stays as it is and may be too late, because the rows do not show what was
	// requested. Otherwise it came from a time to live, which now counts from the new date of its version.
	Doubtful bool
}

// LateDelete is a delete whose true time no row shows, so it gets the latest date that it can have had.
type LateDelete struct {
	Path dsv.Path
	At   int64
}

// rowEdit replaces a row. old is nil for a new one, and value is nil for one that is removed.
type rowEdit struct{ key, old, value []byte }

// PlanRedating reads a copy of a partition's snapshot, and returns the Redating that sets its time back to now.
func PlanRedating(tx store.Txn, p dsv.Partition, now int64) (*Redating, error) {
	r := &Redating{p: p, now: now, dates: map[dsv.Path]*secretDates{}}
	misdated, err := r.readVersions(tx)
	if err != nil {
		return nil, err
	}
	err = eachSecret(tx, p, func(it store.Row, path dsv.Path, row *metapb.SecretRow) error {
		if !misdated[path] && !r.anyFuture(secretTimes(row)) {
			return nil
		}
		return r.planSecret(tx, path, it, row)
	})
	if err != nil {
		return nil, err
	}
	r.Secrets = len(r.dates)
	if err := store.Scan(tx, rowKey(p, kindLimits, 0), r.planInheritance); err != nil {
		return nil, err
	}
	return r, store.Scan(tx, rowKey(p, kindTx, 0), r.planOutcome)
}

// Step writes some of the changes, and reports whether more are left. Each step needs a transaction of its own. It
// advances the offset as a record would. Otherwise nodes that still have the old snapshot at the same offset would
// outvote the new one.
func (r *Redating) Step(tx store.Txn) (more bool, err error) {
	m := &machine{tx: tx, p: r.p}
	if _, err := m.loadHead(); err != nil {
		return false, err
	}
	for rows, size := 0, 0; len(r.edits) > 0 && rows < redateRows && size < redateBytes; rows++ {
		e := r.edits[0]
		r.edits = r.edits[1:]
		size += len(e.key) + len(e.value)
		if e.value == nil {
			err = m.remove(e.key, e.old)
		} else {
			err = m.putRaw(e.key, e.old, e.value)
		}
		if err != nil {
			return false, err
		}
	}
	m.head.Offset++
	m.head.TUs = min(m.head.GetTUs(), r.now)
	m.head.LastAppendUs = min(m.head.GetLastAppendUs(), r.now)
	return len(r.edits) > 0, m.storeHead()
}

func (r *Redating) anyFuture(times []*int64) bool {
	return slices.ContainsFunc(times, func(t *int64) bool { return *t > r.now })
}

// readVersions makes the timeline, and returns the secrets that have a version with a date in the future.
func (r *Redating) readVersions(tx store.Txn) (misdated map[dsv.Path]bool, _ error) {
	misdated = map[dsv.Path]bool{}
	var writes []datedWrite
	lastTrue := int64(1) // No date may be 0, which stands for none.
	err := store.Scan(tx, rowKey(r.p, kindVersion, 0), func(it store.Row) error {
		path, n, row, err := versionInRow(it)
		if err != nil {
			return err
		}
		if r.anyFuture(versionTimes(row)) {
			misdated[path] = true
		}
		if row.GetImported() != nil {
			return nil
		}
		intervals, err := intervalsOf(tx, r.p, path, n, row)
		switch {
		case err != nil:
			return err
		case intervals[0].From <= r.now:
			lastTrue = max(lastTrue, intervals[0].From)
		case row.GetRequestedAtUs() <= r.now:
			writes = append(writes, datedWrite{row.GetCommittedOffset(), row.GetRequestedAtUs()})
		}
		return nil
	})
	r.timeline = newTimeline(writes, lastTrue, r.now)
	return misdated, err
}

func versionInRow(it store.Row) (dsv.Path, uint64, *metapb.VersionRow, error) {
	row, err := unmarshal[metapb.VersionRow](it)
	path, n, ok := versionOfKey(it.Key)
	if err == nil && (!ok || row.GetInterval() == nil) {
		err = corrupt(it.Key, "not a version with an interval")
	}
	return path, n, row, err
}

// storedVersion is a version with all its rows.
type storedVersion struct {
	stored    store.Row
	n         uint64
	row       *metapb.VersionRow
	earlier   []store.Row
	intervals []*metapb.Interval // those of earlier, and then that of row
}

func readStoredVersions(tx store.Txn, p dsv.Partition, path dsv.Path) (versions []*storedVersion, _ error) {
	err := store.Scan(tx, versionPrefix(p, path), func(it store.Row) (err error) {
		v := &storedVersion{stored: it}
		if _, v.n, v.row, err = versionInRow(it); err != nil {
			return err
		}
		for i := range v.row.GetEarlier() {
			key := intervalKey(p, path, v.n, i)
			interval, value, err := get[metapb.Interval](tx, key)
			if err != nil {
				return err
			}
			v.earlier = append(v.earlier, store.Row{Key: key, Value: value})
			v.intervals = append(v.intervals, interval)
		}
		v.intervals = append(v.intervals, v.row.GetInterval())
		versions = append(versions, v)
		return nil
	})
	return versions, err
}

// times returns the fields of all its rows that date a change.
func (v *storedVersion) times() []*int64 {
	times := versionTimes(v.row)
	for _, iv := range v.intervals[:len(v.earlier)] {
		times = append(times, &iv.FromUs, &iv.ToUs)
	}
	return times
}

// writtenAt returns the date of the version's own COMMIT.
func (v *storedVersion) writtenAt() int64 {
	return cmp.Or(v.row.GetImported().GetAtUs(), v.intervals[0].GetFromUs())
}

// secretTimes returns the fields of a secret's row that date a change.
func secretTimes(s *metapb.SecretRow) []*int64 {
	return []*int64{&s.BoundaryUs, &s.FirstSetUs, &s.LastSetUs}
}

// versionTimes returns the fields of a version's row that date a change. An interval that ends at the expiry does not
// show when it was closed.
func versionTimes(v *metapb.VersionRow) []*int64 {
	times := []*int64{&v.Interval.FromUs}
	if !endsAtExpiry(v) {
		times = append(times, &v.Interval.ToUs)
	}
	for _, d := range [...]*metapb.Destruction{v.GetDestruction(), v.GetDestructionOfAll()} {
		if d != nil {
			times = append(times, &d.AtUs)
		}
	}
	if v.RenewedUs != 0 {
		times = append(times, &v.RenewedUs)
	}
	if v.Deleted != nil {
		times = append(times, &v.Deleted.AtUs)
	}
	if v.Imported != nil {
		times = append(times, &v.Imported.AtUs, &v.RequestedAtUs)
	}
	if v.Moved != nil {
		times = append(times, &v.Moved.AtUs)
	}
	return times
}

func endsAtExpiry(v *metapb.VersionRow) bool {
	return v.GetExpiresUs() != 0 && v.GetInterval().GetToUs() == v.GetExpiresUs()
}

// planSecret plans the edits of all rows of one secret.
func (r *Redating) planSecret(tx store.Txn, path dsv.Path, stored store.Row, secret *metapb.SecretRow) error {
	versions, err := readStoredVersions(tx, r.p, path)
	if err != nil {
		return err
	}
	times := secretTimes(secret)
	written := map[int64]int64{}
	for _, v := range versions {
		times = append(times, v.times()...)
		written[v.writtenAt()] = r.timeline.dateOf(v.row.GetCommittedOffset())
	}
	dates := newSecretDates(times, written, r.timeline.dateOf(secret.GetChangedOffset()), r.now)
	r.dates[path] = dates
	r.noteDeletes(path, versions, dates)

	for _, v := range versions {
		expires := dates.expiryOf(v)
		if secret.GetLive() && v.n == secret.GetLastVersion() {
			r.planLiveExpiry(path, secret, v, expires)
		}
		dates.redateVersion(v, expires)
		if err := r.planRow(v.stored, v.row); err != nil {
			return err
		}
		for i, row := range v.earlier {
			if err := r.planRow(row, v.intervals[i]); err != nil {
				return err
			}
		}
	}
	dates.redate(secretTimes(secret))
	return r.planRow(stored, secret)
}

// noteDeletes finds the intervals that end in the future without a successor. The versions still have their old dates.
func (r *Redating) noteDeletes(path dsv.Path, versions []*storedVersion, dates *secretDates) {
	begins := map[int64]bool{}
	for _, v := range versions {
		for _, iv := range v.intervals {
			begins[iv.GetFromUs()] = true
		}
	}
	for i, v := range versions {
		for _, iv := range v.intervals {
			end := iv.GetToUs()
			replaced := begins[end] || end == v.row.GetExpiresUs() && i < len(versions)-1
			if end > r.now && !replaced {
				r.Deletes = append(r.Deletes, LateDelete{path, dates.of(end)})
			}
		}
	}
}

// planLiveExpiry gives a live secret the new expiry of its last version, which still has its old dates.
func (r *Redating) planLiveExpiry(path dsv.Path, secret *metapb.SecretRow, last *storedVersion, expires int64) {
	old := secret.GetExpiresUs()
	report := LiveExpiry{Path: path, Version: LastPublicNumber(secret), Expires: expires}
	if expires != old {
		secret.ExpiresUs = expires
		r.edits = append(r.edits,
			rowEdit{key: expiryKey(r.p, path, old), old: expiryValue},
			rowEdit{key: expiryKey(r.p, path, expires), value: expiryValue})
		r.Expiries = append(r.Expiries, report)
		return
	}

	// The log raises an expiry that it has passed to just after the start of its version, or after an undelete of it.
	// An undelete of a live version also restarts the time to live, and leaves no interval.
	starts := []int64{last.row.GetInterval().GetFromUs(), secret.GetLastSetUs(), secret.GetBoundaryUs() + 1}
	raised := func(t int64) bool { return t > r.now && old == t+1 }
	counted := func(t int64) bool { return t > r.now && isTimeToLive(old-t) }
	report.Doubtful = slices.ContainsFunc(starts, raised) || slices.ContainsFunc(starts, counted)
	if report.Doubtful {
		r.Expiries = append(r.Expiries, report)
	}
}

// planOutcome plans the edit of an outcome, so that a repeated request is answered with the new dates.
func (r *Redating) planOutcome(it store.Row) error {
	row, err := unmarshal[metapb.TxRow](it)
	if err != nil {
		return err
	}
	for _, res := range row.GetResults() {
		path, _ := dsv.ParsePath(row.GetNamespace(), res.GetKey()) // A result without a key has no dates.
		if dates := r.dates[path]; dates != nil {
			dates.redateResult(res)
		}
	}
	return r.planRow(it, row)
}

// planRow plans to replace a row by a message, unless it has that already.
func (r *Redating) planRow(stored store.Row, msg proto.Message) error {
	value, err := marshal(stored.Key, msg)
	if err == nil && !bytes.Equal(value, stored.Value) {
		r.edits = append(r.edits, rowEdit{stored.Key, stored.Value, value})
	}
	return err
}
