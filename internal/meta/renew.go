package meta

import (
	"cmp"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// keepsVersion reports whether operations of this kind stand for an update or put whose value is current already.
func keepsVersion(k metapb.OpKind) bool { return k == metapb.OpKind_KEEP || k == metapb.OpKind_RENEW }

// renew gives the live version the dates that a new version would get, and keeps the others.
func (m *machine) renew(s *opState, res *metapb.OpResult) error {
	row := s.secret.row
	v, err := m.version(s.path, row.GetLastVersion())
	if err != nil {
		return err
	}
	if s.op.GetOptions().GetMetadata() == nil { // Otherwise setMetadata has done so.
		m.touch(s)
	}
	now := m.boundary(s)
	if s.expiry(now, 0) != 0 {
		v.row.RenewedUs = now
	}
	v.row.ExpiresUs, v.row.DueUs = s.renewedDates(v.row, now)
	row.ExpiresUs = v.row.GetExpiresUs()
	row.DueUs = v.row.GetDueUs()
	s.reportKept(res, format.Renew.Since())
	return m.put(v.key, v.old, v.row)
}

// renewedDates returns the dates of a value that is stored again at now. It keeps each date of old that neither the
// operation nor a limit sets.
func (s *opState) renewedDates(old *metapb.VersionRow, now int64) (expires, due int64) {
	expires = s.expiry(now, 0)
	if expires == 0 && !s.op.GetDropsExpiry() {
		expires = old.GetExpiresUs()
	}
	given := s.op.GetOptions().GetDueUs()
	if s.op.GetKeepsDue() {
		return expires, cmp.Or(old.GetDueUs(), given)
	}
	return expires, cmp.Or(given, old.GetDueUs())
}

// needsRenew reports whether an operation stores a value again, and so takes dates from the live version.
func needsRenew(op *metapb.Op) bool {
	return op.GetKind() == metapb.OpKind_RENEW || op.InheritsDates != nil
}

// validRenewal reports whether an operation has the fields of a renewal only if it can use them.
func validRenewal(op *metapb.Op) bool {
	if op.InheritsDates != nil {
		return op.GetKind() == metapb.OpKind_UPDATE || op.GetKind() == metapb.OpKind_PUT
	}
	return op.GetKind() == metapb.OpKind_RENEW || op.KeepsDue == nil && op.DropsExpiry == nil
}

// reportKept completes the result of a KEEP or RENEW.
func (s *opState) reportKept(res *metapb.OpResult, level format.Level) {
	res.Kind = s.op.GetRequestedKind()
	res.Version = s.op.GetKeptVersion()
	res.Unchanged = true
	if row := s.secret.row; level.Has(format.Renew) && res.Version == row.GetLastVersion() {
		res.ExpiresUs = row.GetExpiresUs()
		res.DueUs = row.GetDueUs()
	}
}
