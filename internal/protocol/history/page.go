package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/dsvault/dsv"
)

// MaxChanges is the number of changes at which a page ends early. An entry with more continues as the first entry of
// the next page.
const MaxChanges = 2000

// Page collects the newest changes of a namespace, in memory that does not grow with its history. It never splits the
// changes of one instant, since the next page begins strictly before a given instant.
type Page struct {
	Options dsv.HistoryOptions

	changes []Change
	added   int       // since the last trim
	dropped time.Time // the newest instant for which the page has no room
}

// Horizon returns the time before which the page takes no more changes.
func (p *Page) Horizon() time.Time {
	if p.dropped.IsZero() {
		return p.Options.Since
	}
	return p.dropped.Add(time.Microsecond)
}

// Add takes changes in any order.
func (p *Page) Add(changes ...Change) {
	for _, c := range changes {
		isTooNew := !p.Options.Before.IsZero() && !c.At.Before(p.Options.Before)
		if isTooNew || c.At.Before(p.Horizon()) {
			continue
		}
		p.changes = append(p.changes, c)
		p.added++
		if p.added == MaxChanges/4 {
			p.trim()
		}
	}
}

// trim sorts the changes, and drops the oldest beyond MaxChanges.
func (p *Page) trim() {
	p.added = 0
	slices.SortFunc(p.changes, newestFirst)
	for i := MaxChanges; i < len(p.changes); i++ {
		if at := p.changes[i].At.Time; !at.Equal(p.changes[i-1].At.Time) {
			p.dropped = at
			p.changes = p.changes[:i]
		}
	}
}

func newestFirst(a, b Change) int {
	if order := b.At.Compare(a.At.Time); order != 0 {
		return order
	}
	return cmp.Or(cmp.Compare(a.Author, b.Author), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Action, b.Action))
}

// Entries returns the entries, newest first, and the time before which more follow. That is zero on the last page.
func (p *Page) Entries() (entries []dsv.HistoryEntry, next dsv.Time) {
	p.trim()
	entries = []dsv.HistoryEntry{}
	limit := cmp.Or(p.Options.Limit, dsv.DefaultHistory)
	// Entries grow from their oldest change, so that a new change does not regroup the earlier ones.
	slices.Reverse(p.changes)
	var groups [][]Change
	for rest := p.changes; len(rest) > 0; {
		n := entryLength(rest)
		groups = append(groups, rest[:n])
		rest = rest[n:]
	}
	for i, group := range slices.Backward(groups) {
		e := entryOf(group)
		mayBeCut := i == 0 && !p.dropped.IsZero()
		if (len(entries) >= limit || mayBeCut) && e.To.Before(next.Time) {
			return entries, next
		}
		entries = append(entries, e)
		next = e.From
	}
	if p.dropped.IsZero() {
		return entries, dsv.Time{}
	}
	return entries, next
}

// entryLength returns how many of the changes, which are in ascending order, make the first entry. A second change of
// the same key starts a new entry, so that each value a secret has had lies between two entries. The changes of a
// transaction stay together.
func entryLength(changes []Change) int {
	seenAt := map[string]int{}
	instant := 0 // the index at which the current instant began
	for i, c := range changes {
		if i > 0 && !c.continues(changes[i-1]) {
			return i
		}
		if !c.At.Equal(changes[instant].At.Time) {
			instant = i
		}
		if at, seen := seenAt[c.Key]; seen && at < instant {
			return instant
		}
		seenAt[c.Key] = i
	}
	return len(changes)
}

func entryOf(changes []Change) dsv.HistoryEntry {
	from := changes[0].At
	e := dsv.HistoryEntry{From: from, To: changes[len(changes)-1].At, Before: dsv.Time{Time: from.Add(-time.Microsecond)}, Author: changes[0].Author}
	if e.Inherits = changes[0].Inherits; e.Inherits != nil {
		e.Changes = []dsv.KeyChange{}
		return e
	}
	for _, c := range changes {
		e.Changes = append(e.Changes, c.KeyChange)
	}
	slices.SortStableFunc(e.Changes, func(a, b dsv.KeyChange) int { return cmp.Compare(a.Key, b.Key) })
	return e
}
