package meta

// This file chooses the new dates of a Redating.

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// timeline estimates the true append times of those records of a partition whose dates lie in the future. Its dates
// never fall from one offset to the next, which Untouched relies on.
type timeline struct {
	writes []datedWrite // by offset
	now    int64
}

// datedWrite is the COMMIT of a version, with the time of its request.
type datedWrite struct{ offset, at int64 }

// newTimeline raises the time of each write to that of the previous write, and the first to lastTrue. A caller can
// claim any time for its request, and must not be able to date a version before what others have written.
func newTimeline(writes []datedWrite, lastTrue, now int64) timeline {
	// The latest write of a record comes first, since dateOf takes that for all of them.
	slices.SortFunc(writes, func(a, b datedWrite) int {
		return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(b.at, a.at))
	})
	for i := range writes {
		lastTrue = max(lastTrue, writes[i].at)
		writes[i].at = lastTrue
	}
	return timeline{writes, now}
}

// dateOf returns the date of the first write at or after an offset, or now if there is none.
func (t timeline) dateOf(offset int64) int64 {
	i, _ := slices.BinarySearchFunc(t.writes, offset, func(w datedWrite, offset int64) int { return cmp.Compare(w.offset, offset) })
	if i == len(t.writes) {
		return t.now
	}
	return t.writes[i].at
}

// secretDates maps the dates of one secret to new ones. Equal dates stay equal and all others keep their order, since
// readers infer from equality and order what has closed an interval.
type secretDates struct {
	now      int64
	old, new []int64         // ascending; a date up to now maps to itself
	expiries map[int64]int64 // those that have changed, by their old value
}

// newSecretDates maps all times of a secret. written has the new date for each time at which a version was written.
// Any other change gets the latest date that it can have had: just before the next one, or else lastChange.
func newSecretDates(times []*int64, written map[int64]int64, lastChange, now int64) *secretDates {
	d := &secretDates{now: now, expiries: map[int64]int64{}}
	for _, t := range times {
		d.old = append(d.old, *t)
	}
	slices.Sort(d.old)
	d.old = slices.Compact(d.old)
	d.new = slices.Clone(d.old)
	firstFuture, _ := slices.BinarySearch(d.old, now+1)

	next := lastChange + 1
	for i := len(d.old) - 1; i >= firstFuture; i-- {
		next = cmp.Or(written[d.old[i]], next-1)
		d.new[i] = max(next, 1)
	}
	for i := max(firstFuture, 1); i < len(d.new); i++ {
		d.new[i] = max(d.new[i], d.new[i-1]+1)
	}
	return d
}

// of returns the new date of the first change at or after t.
func (d *secretDates) of(t int64) int64 {
	i, _ := slices.BinarySearch(d.old, t)
	if i == len(d.old) {
		return min(t, d.now)
	}
	return d.new[i]
}

func (d *secretDates) redate(times []*int64) {
	for _, t := range times {
		if *t > d.now {
			*t = d.of(*t)
		}
	}
}

// isTimeToLive reports whether a duration can be a time to live. Rows do not say how an expiry was given, but a date
// lies a whole number of seconds after an append time only by chance.
func isTimeToLive(micros int64) bool { return micros > 0 && micros%dsv.MicrosPerSecond == 0 }

// expiryOf returns the new expiry of a version that still has its old dates. Only a time to live changes it. An expiry
// on a whole second stays, because people give their dates so, and a secret must not expire earlier than they have
// specified.
func (d *secretDates) expiryOf(v *storedVersion) int64 {
	expires := v.row.GetExpiresUs()
	if expires%dsv.MicrosPerSecond == 0 {
		return expires
	}
	if from := v.row.GetRenewedUs(); from > d.now && isTimeToLive(expires-from) {
		return d.of(from) + expires - from
	}
	for _, iv := range slices.Backward(v.intervals) {
		if from := iv.GetFromUs(); from > d.now && isTimeToLive(expires-from) {
			return d.of(from) + expires - from
		}
	}
	return expires
}

// redateVersion gives a version its new dates and expiry. A closed interval ends as closeAt would have ended it.
func (d *secretDates) redateVersion(v *storedVersion, expires int64) {
	newest := v.row.GetInterval()
	hadExpired := endsAtExpiry(v.row)
	d.redate(v.times())
	if hadExpired {
		newest.ToUs = min(newest.GetToUs(), d.of(newest.GetToUs()))
	}
	if expires == v.row.GetExpiresUs() {
		return
	}
	d.expiries[v.row.GetExpiresUs()] = expires
	v.row.ExpiresUs = expires
	if newest.GetToUs() != 0 && Expired(expires, newest.GetToUs()) {
		newest.ToUs = expires
		newest.DeletedBy = ""
	}
}

func (d *secretDates) redateResult(res *metapb.OpResult) {
	d.redate([]*int64{&res.ValidFromUs, &res.ValidToUs})
	res.ExpiresUs = cmp.Or(d.expiries[res.GetExpiresUs()], res.GetExpiresUs())
	if replaced := res.GetReplaced(); replaced != nil {
		replaced.ExpiresUs = cmp.Or(d.expiries[replaced.GetExpiresUs()], replaced.GetExpiresUs())
	}
}
