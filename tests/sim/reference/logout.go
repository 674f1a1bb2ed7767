package reference

import (
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// logOut applies a logout. It reports whether the setting had an effect.
func (m *Machine) logOut(s *metapb.Setting) bool {
	l := new(metapb.Logout)
	wellFormed := len(s.Value) > 0 && len(s.Value) <= 64<<10 && proto.Unmarshal(s.Value, l) == nil
	if !wellFormed || m.config.Level < 6 || !m.maySet(s) || s.Revision != m.logouts[s.Id].GetRevision()+1 {
		return false
	}
	l.Id = s.Id
	if _, err := auth.ParseLogout(l); err != nil {
		return false
	}
	l.UpdatedBy = s.Author
	if s.Author != auth.Operator {
		l.UpdatedBy = "token:" + s.Author
		if l.Issuer != "" && m.itemID("issuer", l.Issuer) == "" {
			return false
		}
	}
	l.Revision = s.Revision
	l.UpdatedUs = m.head.LastAppendUs
	l.Settings = uint64(m.revision)
	m.logouts[s.Id] = l
	return true
}
