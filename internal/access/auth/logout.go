package auth

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// LogoutType is the type of the settings by which an admin revokes logins. Their value is a metapb.Logout.
const LogoutType = "logout"

// The lengths of a logout's id. The id of an accessor's logout is that accessor, and a name's is a hash.
const (
	accessorSize     = 24
	nameLogoutIDSize = 32
)

var errLoggedOut = dsv.E(dsv.KindUnauthenticated, dsv.CodeUnauthenticated, "an administrator has ended this login")

// Logout revokes one pass or child with its children, or all earlier passes of one name.
type Logout struct {
	AtMicros         int64  // A JWT that was issued earlier no longer logs in under the name.
	SettingsRevision uint64 // Passes of the name are revoked if their revision of the settings is at most this.
}

// IsAccessor reports whether s has the form of [Accessor.String].
func IsAccessor(s string) bool { return len(s) == accessorSize && IsLogoutID(s) }

// IsLogoutID reports whether s has the form of a logout's id.
func IsLogoutID(s string) bool {
	return (len(s) == accessorSize || len(s) == nameLogoutIDSize) && strings.Trim(s, "0123456789abcdef") == ""
}

// nameLogoutID returns the id of a logout by name. It hashes the issuer's name, not its id, so that the logout still
// holds if the issuer is deleted and created again.
func nameLogoutID(issuer, name string) string {
	issuer = strings.ReplaceAll(issuer, "/", "%2F") // A name can have slashes too.
	return hex.EncodeToString(crypt.Sum([]byte(issuer + "/" + lowerDomain(name))))[:nameLogoutIDSize]
}

// LogoutTarget says what a logout revokes: an accessor, or else a name at an issuer.
type LogoutTarget struct {
	Accessor string `json:"accessor,omitempty"` // an Accessor.String, or its checked form
	Issuer   string `json:"issuer,omitempty"`
	Name     string `json:"name,omitempty"`
}

// TargetOf returns the target of a logout.
func TargetOf(m *metapb.Logout) LogoutTarget {
	return LogoutTarget{Accessor: m.GetAccessor(), Issuer: m.GetIssuer(), Name: m.GetName()}
}

func (t LogoutTarget) String() string {
	if t.Accessor != "" {
		return "the accessor " + t.Accessor
	}
	return t.Name + " of the issuer " + t.Issuer
}

func (t LogoutTarget) id() string { return cmp.Or(t.Accessor, nameLogoutID(t.Issuer, t.Name)) }

// LogoutSetting returns a new logout. last is the revision of the target's last one, or 0.
func LogoutSetting(t LogoutTarget, last uint64) (*Setting, error) {
	t.Name = shortName(t.Name)
	if err := t.check(); err != nil {
		return nil, err
	}
	value, err := proto.Marshal(&metapb.Logout{Accessor: t.Accessor, Issuer: t.Issuer, Name: t.Name, Nonce: []byte(rand.Text())})
	return &Setting{Type: LogoutType, Id: t.id(), Revision: last + 1, Value: value}, err
}

// ParseLogout reads the row of a logout. The error is KindInvalid.
func ParseLogout(m *metapb.Logout) (*Logout, error) {
	target := TargetOf(m)
	if err := target.check(); err != nil {
		return nil, err
	}
	if m.GetId() != target.id() {
		return nil, dsv.Invalid("value", "is not the logout with this id")
	}
	return &Logout{AtMicros: m.GetUpdatedUs(), SettingsRevision: m.GetSettings()}, nil
}

func (t LogoutTarget) check() error {
	byAccessor := t.Accessor != ""
	switch {
	case byAccessor && t.Issuer+t.Name != "":
		return dsv.Invalid("accessor", "cannot be combined with an issuer or a name")
	case byAccessor && !IsAccessor(t.Accessor):
		return dsv.Invalid("accessor", "must be 24 characters of [0-9a-f]")
	case byAccessor:
		return nil
	case t.Name == "" || !printable(t.Name):
		return dsv.Invalid("name", "must be printable text")
	}
	return checkIssuerName("issuer", t.Issuer)
}

// LogoutOf returns the last logout of a caller's name, or nil.
func (p *Policy) LogoutOf(issuer, name string) *Logout {
	return byID[Logout](p, LogoutType, nameLogoutID(issuer, name))
}

// HasLoggedOut reports whether a logout has revoked a token or one of its ancestors.
func (p *Policy) HasLoggedOut(c *Chain) bool {
	if len(p.others[LogoutType]) == 0 {
		return false
	}
	revoked := func(a Accessor) bool {
		return byID[Logout](p, LogoutType, a.String()) != nil || byID[Logout](p, LogoutType, a.checked()) != nil
	}
	if slices.ContainsFunc(c.lineage, revoked) {
		return true
	}
	binding := p.Binding(c.RootID())
	if c.Pass == nil || binding == nil {
		return false
	}
	logout := p.LogoutOf(binding.Issuer, c.Pass.Name)
	return logout != nil && c.Pass.SettingsRevision <= logout.SettingsRevision
}
