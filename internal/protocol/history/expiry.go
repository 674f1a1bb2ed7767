package history

import (
	"slices"
	"time"

	"github.com/dsvault/dsv"
)

// Expiry says whether a version had its present expiry at an earlier time. An undelete can replace a version's expiry,
// and the history does not keep the one before.
type Expiry uint8

// The results of ExpiryAt.
const (
	ExpiryAsItWas      Expiry = iota // it has not changed, or there is none
	ExpiryMaybeChanged               // it may have been set since
	ExpirySetLater                   // an undelete has set it since, and nothing shows that there was one before
)

// ExpiryAt judges the expiry of a version that was live at a time. amended is the secret's last amendment.
func ExpiryAt(v dsv.Version, at, amended time.Time) Expiry {
	if v.Expires.IsZero() {
		return ExpiryAsItWas
	}
	firstLater := slices.IndexFunc(v.Intervals, func(iv dsv.Interval) bool { return iv.From.After(at) })
	switch {
	case firstLater <= 0 && amended.After(at):
		return ExpiryMaybeChanged
	case firstLater <= 0:
		return ExpiryAsItWas
	}
	// A time to live is a number of whole seconds, so the fraction of an expiry shows from when it was counted.
	countsFrom := func(iv dsv.Interval) bool { return iv.From.Nanosecond() == v.Expires.Nanosecond() }
	earlier, later := v.Intervals[:firstLater], v.Intervals[firstLater:]
	mayBeOlder := v.Expires.Nanosecond() == 0 || slices.ContainsFunc(earlier, countsFrom)
	hadExpired := earlier[firstLater-1].DeletedBy == ""
	if mayBeOlder || hadExpired || !slices.ContainsFunc(later, countsFrom) {
		return ExpiryMaybeChanged
	}
	return ExpirySetLater
}

// Warning returns what the user must know about a value that comes back with the given expiry, or "".
func (e Expiry) Warning(expires dsv.Time) string {
	switch {
	case e == ExpirySetLater:
		return "it comes back without the expiry that an undelete has set since; an earlier one is not known"
	case e == ExpiryMaybeChanged && !expires.IsZero():
		return "it keeps an expiry that may have been set since: " + expires.UTC().Format(time.RFC3339)
	}
	return ""
}
