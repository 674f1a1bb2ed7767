package meta

import (
	"cmp"

	"github.com/dsvault/dsv/internal/meta/metapb"
)

// keepsVersion reports whether operations of this kind stand for an update or put whose value is current already.
func keepsVersion(k metapb.OpKind) bool { return k == metapb.OpKind_KEEP || k == metapb.OpKind_RENEW }

// renew gives the live version the dates that a new version would get. It keeps each date that neither the operation
// nor a limit sets.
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
	if expires := s.expiry(now, 0); expires != 0 {
		v.row.ExpiresUs = expires
		v.row.RenewedUs = now
	}
	if !s.op.GetKeepsDue() || v.row.GetDueUs() == 0 {
		v.row.DueUs = cmp.Or(s.op.GetOptions().GetDueUs(), v.row.GetDueUs())
	}
	row.ExpiresUs = v.row.GetExpiresUs()
	row.DueUs = v.row.GetDueUs()
	s.reportKept(res, RenewLevel)
	return m.put(v.key, v.old, v.row)
}

// reportKept completes the result of a KEEP or RENEW.
func (s *opState) reportKept(res *metapb.OpResult, level uint32) {
	res.Kind = s.op.GetRequestedKind()
	res.Version = s.op.GetKeptVersion()
	res.Unchanged = true
	if row := s.secret.row; level >= RenewLevel && res.Version == row.GetLastVersion() {
		res.ExpiresUs = row.GetExpiresUs()
		res.DueUs = row.GetDueUs()
	}
}
