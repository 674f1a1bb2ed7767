package control

import (
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// logouts are never deleted. Without its row, a logout's tokens would be valid again, and so would a replay of its
// record.
var logouts = &kind[*metapb.Logout]{
	Type:    newType(auth.LogoutType, (*metapb.Logout).GetId),
	part:    'L',
	validID: auth.IsLogoutID,
	parse:   func(m *metapb.Logout) (any, error) { return auth.ParseLogout(m) },
}

func checkLogoutForm(s *metapb.Setting) error {
	if IsRevocation(s) {
		return dsv.Invalid("value", "is missing: a logout cannot be deleted")
	}
	if !auth.IsLogoutID(s.GetId()) || len(s.GetValue()) > MaxSetting {
		return dsv.Invalid("setting", "is not a logout of at most 64 KiB")
	}
	return nil
}

// decideLogout is decide for a logout whose signature is verified. The error for a wrong revision has the right one as
// its Need, so that an admin needs no second token to look it up.
func decideLogout(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64) (write func(*step) error, _ error) {
	if !conf.Level.Has(format.Logouts) {
		return nil, dsv.Invalid("", "a logout needs level 6: upgrade all nodes, then run dsvctl log upgrade. "+
			"Until then, dsvctl binding update ends all logins of a binding")
	}
	logout, err := logoutOf(s)
	if err != nil {
		return nil, err
	}
	last, err := logouts.Get(tx, s.GetId())
	if err != nil {
		return nil, err
	}
	if next := last.GetRevision() + 1; s.GetRevision() != next {
		conflict := dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, "this logout does not follow the last one: try again")
		conflict.Have = int(s.GetRevision())
		conflict.Need = int(next)
		return nil, conflict
	}
	// A mistyped issuer would log nobody out. The operator repeats logouts after a restore, which may have deleted it.
	if logout.GetIssuer() != "" && s.GetAuthor() != auth.Operator {
		if _, err := idOfName(tx, issuers, logout.GetIssuer()); err != nil {
			return nil, err
		}
	}
	logout.UpdatedUs = at
	return func(st *step) error {
		logout.Settings = st.revision
		return logouts.put(st, logout)
	}, nil
}

// logoutOf returns the logout in a setting, with the derived fields that depend only on the setting.
func logoutOf(s *metapb.Setting) (*metapb.Logout, error) {
	logout := new(metapb.Logout)
	if proto.Unmarshal(s.GetValue(), logout) != nil {
		return nil, dsv.Invalid("value", "is no logout")
	}
	logout.Id = s.GetId()
	logout.Revision = s.GetRevision()
	logout.UpdatedBy = authorOf(s)
	_, err := auth.ParseLogout(logout)
	return logout, err
}

// logoutIsApplied is IsApplied for a logout.
func logoutIsApplied(tx store.Txn, s *metapb.Setting) (bool, error) {
	stored, err := logouts.Get(tx, s.GetId())
	logout, malformed := logoutOf(s)
	if err != nil || malformed != nil {
		return false, err
	}
	logout.UpdatedUs = stored.GetUpdatedUs()
	logout.Settings = stored.GetSettings()
	return proto.Equal(logout, stored), nil
}

// ReadLogoutRow returns the logout in a row of a snapshot, or nil for any other row.
func ReadLogoutRow(row *metapb.Row) *metapb.Logout {
	id, ok := logouts.IDOfKey(row.GetKey())
	if !ok {
		return nil
	}
	logout, err := logouts.Decode(row.GetValue())
	if err != nil || logout.GetId() != id {
		return nil
	}
	if _, err := auth.ParseLogout(logout); err != nil {
		return nil
	}
	return logout
}
