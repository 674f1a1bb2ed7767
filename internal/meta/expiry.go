package meta

import (
	"slices"

	"github.com/dsvault/dsv"
)

// No record marks the moment at which a version expires. The secret's row still says that it is live, so every reader
// compares the expiry with a clock: the state machine with T, and a gateway with its own.

// Expired reports whether an expiry, which is 0 if there is none, has come at now.
func Expired(expires, now int64) bool { return expires != 0 && expires <= now }

// At returns the version as it appears at now: once it has expired, its open interval ends at the expiry.
func (v Version) At(now int64) Version {
	if v.Live() && Expired(v.Expires, now) {
		v.Intervals = slices.Clone(v.Intervals)
		v.Intervals[len(v.Intervals)-1].To = v.Expires
	}
	return v
}

// live reports whether a secret is live by the log's clock.
func (m *machine) live(s *opState) bool {
	return s.secret.row.GetLive() && !Expired(s.secret.row.GetExpiresUs(), m.head.GetTUs())
}

// expiry returns the expiry of a version that the operation writes or undeletes at the time from. If neither the
// operation nor a limit sets one, the version keeps its old expiry, provided that it still lies ahead.
func (s *opState) expiry(from, old int64) int64 {
	end := s.op.GetOptions().GetExpiresUs()
	if ttl := minSet(s.op.GetOptions().GetTtlS(), s.limits().GetTtlS()); ttl > 0 {
		end = minSet(end, from+int64(ttl)*dsv.MicrosPerSecond)
	}
	switch {
	case end != 0:
		return max(end, from+1)
	case old > from:
		return old
	}
	return 0
}
