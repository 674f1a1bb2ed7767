package meta

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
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

// ExpiryBefore returns the expiry that had left a secret without a value at t, or 0 if there is none. The time of a
// delete that has followed an expiry is known only until the secret is live again, and after that the expiry counts.
func ExpiryBefore(tx store.Txn, p dsv.Partition, path dsv.Path, t int64) (int64, error) {
	s, found, err := LookupSecret(tx, p, path)
	if err != nil || !found || !s.GetLive() && s.GetBoundaryUs() <= t {
		return 0, err
	}
	v, err := lastBegunBy(s, tx, p, path, t)
	for i, iv := range slices.Backward(v.At(t).Intervals) {
		if iv.From > t {
			continue
		}
		// An undelete has replaced the expiry of an earlier interval, but only an expiry ends one without an author.
		wasUndeleted := i < len(v.Intervals)-1 && v.Imported == nil
		if Expired(iv.To, t) && (iv.To == v.Expires || wasUndeleted && iv.DeletedBy == "") {
			return iv.To, err
		}
		break
	}
	return 0, err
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
