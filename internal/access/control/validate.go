package control

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

const (
	// MaxSetting is the largest size of a setting's value, in bytes.
	MaxSetting = 64 << 10
	// maxLife is the longest life of a token that expires, in microseconds: 10,000 years.
	maxLife = 10_000 * 365 * 24 * 3600 * dsv.MicrosPerSecond

	// A token has at most two settings in its life, and each carries its number.
	createRevision = 1
	revokeRevision = 2
)

var (
	errNoToken = dsv.Invalid("value", "is not a token")
	// errLevel voids a setting that the log's level did not have yet. A caller gets the refusal of
	// format.Level.CheckWritable first.
	errLevel = dsv.Invalid("", "this needs a higher format level: run dsvctl log upgrade")
)

// IsRevocation reports whether a setting revokes a token, or deletes a role, an issuer or a binding.
func IsRevocation(s *metapb.Setting) bool { return len(s.GetValue()) == 0 }

// CreatesExpiringToken reports whether a setting creates a token whose life counts from the append time.
func CreatesExpiringToken(s *metapb.Setting) bool {
	t := new(metapb.Token)
	return s.GetType() == auth.TokenType && proto.Unmarshal(s.GetValue(), t) == nil && t.GetLifeUs() > 0
}

// Validate returns a *dsv.Error for a setting that has no effect at the log time at; any other error is the store's.
//
// A setting has an effect if an active key of the operator or of an admin has signed it, and if its revision follows
// the last one of its id. So a replay of an old record does nothing. A token can be revoked before it is created,
// because a node may have withheld the record that creates it. A prefix admin signs within its prefix alone.
func Validate(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64) error {
	_, err := decide(tx, conf, s, at)
	return err
}

// decide is Validate, and also returns the function that writes the setting's effect.
func decide(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64) (write func(*step) error, err error) {
	if err := checkForm(s); err != nil {
		return nil, err
	}
	// The signature comes first, because the later errors can be long, and reveal which tokens exist.
	prefix, err := verifySigner(tx, conf, s, at)
	if err == nil && prefix != auth.Everything {
		err = checkBounds(tx, prefix, s)
	}
	if err != nil {
		return nil, err
	}
	if s.GetType() == auth.LogoutType {
		return decideLogout(tx, conf, s, at)
	}
	if k := itemKindOf(s.GetType()); k != nil {
		item, err := validateItem(tx, conf, s, at)
		if item == nil {
			return func(st *step) error { return st.deleteItem(k, s.GetId()) }, err
		}
		return func(st *step) error { return st.putItem(k, item) }, err
	}
	token, err := validateToken(tx, conf, s, at)
	if token == nil {
		return func(st *step) error { return st.revoke(s.GetId(), conf.Level) }, err
	}
	return func(st *step) error { return activeTokens.put(st, token) }, err
}

// IsApplied reports whether the rows are as a setting would leave them. It does not verify the signature.
func IsApplied(tx store.Txn, s *metapb.Setting) (bool, error) {
	if s.GetType() == auth.LogoutType {
		return logoutIsApplied(tx, s)
	}
	if k := itemKindOf(s.GetType()); k != nil {
		return itemIsApplied(tx, k, s)
	}
	_, active, err := activeTokens.Lookup(tx, s.GetId())
	if err != nil || !IsRevocation(s) {
		return active, err
	}
	_, revoked, err := revokedTokens.Lookup(tx, s.GetId())
	return revoked && !active, err
}

// validateToken is Validate for a token whose signature is verified. It returns the token that the setting creates,
// or nil if it revokes one.
func validateToken(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64) (*metapb.Token, error) {
	created, err := tokenOf(tx, conf.Level, s, at)
	if err != nil {
		return nil, err
	}
	if !conf.Level.Has(format.Options) && slices.ContainsFunc(created.GetPrefixes(), isExtended) {
		return nil, errLevel
	}
	// An admin who could create admin tokens could always have a new one before the old one is revoked.
	createsAdmin := slices.Contains(created.GetVerbs(), auth.Admin.String())
	if conf.Level.Has(format.OperatorAdmins) && createsAdmin && s.GetAuthor() != auth.Operator {
		return nil, dsv.E(dsv.KindDenied, dsv.CodeAdministration,
			"only an operator key makes an admin token: give --admin-token-file operator-1.key")
	}
	if slices.Contains(created.GetVerbs(), auth.Manage.String()) && s.GetAuthor() != auth.Operator {
		return nil, dsv.E(dsv.KindDenied, dsv.CodeAdministration,
			"only an operator key makes a prefix admin's token: give --admin-token-file operator-1.key")
	}
	active, err := activeTokens.Get(tx, s.GetId())
	if err != nil {
		return nil, err
	}
	revoked, err := revokedTokens.Get(tx, s.GetId())
	if err != nil {
		return nil, err
	}
	// An active token can always be revoked, even if a snapshot from a backup has a tombstone for it too.
	revokesActive := created == nil && active != nil
	if revoked != nil && !revokesActive {
		return nil, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "no token has this id")
	}
	if created != nil && active != nil {
		return nil, dsv.E(dsv.KindConflict, dsv.CodeExists, "there is a token with this id already")
	}
	return created, nil
}

// isExtended reports whether a prefix is one that needs format.Options.
func isExtended(prefix string) bool {
	ns, err := dsv.ParseNamespace(prefix)
	return err == nil && ns.Extended()
}

// checkForm refuses a setting of an unknown type, or with a revision that its type cannot have.
func checkForm(s *metapb.Setting) error {
	if s.GetType() == auth.LogoutType {
		return checkLogoutForm(s)
	}
	isItem := itemKindOf(s.GetType()) != nil
	knownType := isItem || s.GetType() == auth.TokenType
	if !auth.IsID(s.GetId()) || !knownType || len(s.GetValue()) > MaxSetting {
		return dsv.Invalid("setting", "is not a token, a role, an issuer or a binding of at most 64 KiB")
	}
	inOrder := isItem || s.GetRevision() == createRevision
	if IsRevocation(s) {
		inOrder = s.GetRevision() == revokeRevision
	}
	if !inOrder {
		return dsv.Invalid("revision", "must be 1 with a value, to make a token, or 2 without one, to remove it")
	}
	return nil
}

// tokenOf returns the token that a setting would create at the log time at, or nil for a revocation.
func tokenOf(tx store.Txn, level format.Level, s *metapb.Setting, at int64) (*metapb.Token, error) {
	if IsRevocation(s) {
		return nil, nil
	}
	t := new(metapb.Token)
	err := proto.Unmarshal(s.GetValue(), t)
	validLife := 0 <= t.GetLifeUs() && t.GetLifeUs() <= maxLife
	if err != nil || t.GetId() != s.GetId() || !validLife {
		return nil, errNoToken
	}
	grant, err := auth.FromProto(t)
	if err != nil {
		return nil, err
	}
	if !grant.SupportedAt(level) {
		return nil, errLevel
	}
	if len(grant.Roles) > 0 {
		if err := findRoles(tx, t.GetRole(), &t.RoleId, t.GetRoles(), &t.RoleIds); err != nil {
			return nil, err
		}
	}
	t.CreatedUs = at
	t.CreatedBy = authorOf(s)
	t.ExpiresUs = 0
	if t.GetLifeUs() > 0 {
		t.ExpiresUs = at + t.GetLifeUs()
	}
	return t, nil
}

// authorOf returns the author of a setting as rows name it.
func authorOf(s *metapb.Setting) string {
	if s.GetAuthor() == auth.Operator {
		return auth.Operator
	}
	return "token:" + s.GetAuthor()
}

// verifySigner fails unless the author of a setting has signed it, and is the operator, an admin or a prefix admin. It
// returns the prefix that the author may sign for.
func verifySigner(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64) (none auth.Prefix, _ error) {
	scope := auth.SigningScope(s, conf.Scope())
	if s.GetAuthor() == auth.Operator {
		if !auth.VerifySettingAny(conf.Operators, scope, s) {
			return none, dsv.E(dsv.KindDenied, dsv.CodeAdministration, "no current operator key has signed this")
		}
		return auth.Everything, nil
	}
	if !auth.IsID(s.GetAuthor()) {
		return none, dsv.Invalid("author", "is not a token id")
	}
	author, err := activeTokens.Get(tx, s.GetAuthor())
	if err != nil {
		return none, err
	}
	var grants []auth.Grant // It stays empty if the author is revoked or unknown.
	if g, err := auth.FromProto(author); err == nil {
		grants = append(grants, g)
	}
	signed := func(key []byte) bool { return auth.VerifySetting(key, scope, s) }
	return auth.NewTokenSet(0, grants).VerifySigner(s.GetAuthor(), at, signed)
}
