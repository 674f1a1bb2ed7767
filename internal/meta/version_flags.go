package meta

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// mayFlag is the precondition of DELETE_VERSIONS and UNDELETE_VERSIONS. It also collects their versions.
func (m *machine) mayFlag(s *opState) (dsv.Code, error) {
	row := s.secret.row
	numbers := s.op.GetVersions()
	if len(numbers) == 0 {
		numbers = []uint64{LastPublicNumber(row)}
	}
	if code, err := m.loadNamed(s, numbers); code != "" || err != nil {
		return code, err
	}
	if len(s.named) < len(numbers) && !s.op.GetOptions().GetIgnoreMissing() {
		return dsv.CodeDestroyed, nil
	}
	for _, v := range s.named {
		if s.op.GetKind() == metapb.OpKind_UNDELETE_VERSIONS && m.needsInterval(s, v) && v.hasMaxIntervals() {
			return dsv.CodeTooManyUndeletes, nil
		}
	}
	return "", nil
}

// needsInterval reports whether undeleting a version makes its secret live again.
func (m *machine) needsInterval(s *opState, v *versionState) bool {
	return v.n == s.secret.row.GetLastVersion() && !m.live(s)
}

// deleteVersions hides the values of versions. Only the live version's interval changes: it ends.
func (m *machine) deleteVersions(s *opState, res *metapb.OpResult) error {
	m.touch(s)
	res.Version = s.highest
	for _, v := range s.named {
		if v.row.GetDeleted() != nil {
			continue
		}
		v.row.Deleted = &metapb.Stamp{By: s.author, AtUs: m.boundary(s)}
		if err := m.putRemovedVersion(s, v, res); err != nil {
			return err
		}
	}
	return nil
}

// undeleteVersions shows the values of versions again, and counts their time to live from now.
func (m *machine) undeleteVersions(s *opState, res *metapb.OpResult) error {
	m.touch(s)
	res.Version = s.highest
	for _, v := range s.named {
		if m.needsInterval(s, v) {
			return m.reopen(s, v, res) // No version follows the last.
		}
		v.row.Deleted = nil
		v.row.ExpiresUs = s.expiry(m.boundary(s), v.row.GetExpiresUs())
		if v.n == s.secret.row.GetLastVersion() {
			s.secret.row.ExpiresUs = v.row.GetExpiresUs()
			res.ExpiresUs = v.row.GetExpiresUs()
		}
		if err := m.put(v.key, v.old, v.row); err != nil {
			return err
		}
	}
	return nil
}
