package control

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// MaxSetting is the most bytes of one setting's value.
const MaxSetting = 64 << 10

// Validate returns the token that a setting makes at a time of the log, or nil if it removes
// one. A setting that has no effect is a *dsv.Error. All nodes judge alike, by what stands before
// the setting in the log: it counts if the operator or an administrator signed it with a key in
// force, and if its revision follows the last one of its id. So copies of old records do nothing.
// A token can be revoked before it is made: a node may have kept its record back.
func Validate(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64) (*metapb.Token, error) {
	if err := checkSetting(s); err != nil {
		return nil, err
	}
	if err := verifySigner(tx, conf, s, at); err != nil { // before the rest, whose errors can be long, and reveal which tokens exist
		return nil, err
	}
	made, err := readSetting(s, at)
	if err != nil {
		return nil, err
	}
	if conf.Level >= 2 && s.GetAuthor() != auth.Operator && slices.Contains(made.GetVerbs(), auth.Admin.String()) { // or he could outrun each revocation
		return nil, dsv.E(dsv.KindDenied, dsv.CodeAdministration, "only a key of the operator makes an administrator's token: give --admin-token-file operator-1.key")
	}
	old, err := ActiveTokens.Find(tx, s.GetId())
	if err != nil {
		return nil, err
	}
	gone, err := RemovedTokens.Find(tx, s.GetId())
	switch {
	case err != nil:
		return nil, err
	case gone != nil && (made != nil || old == nil): // an existing token can be revoked, whatever a state from a backup says
		return nil, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "no token has this id")
	case old != nil && made != nil:
		return nil, dsv.E(dsv.KindConflict, dsv.CodeExists, "there is a token with this id already")
	}
	return made, nil
}

// checkSetting refuses a setting that neither makes nor removes a token.
func checkSetting(s *metapb.Setting) error {
	if !auth.IsID(s.GetId()) || s.GetType() != auth.TokenType || len(s.GetValue()) > MaxSetting {
		return dsv.Invalid("setting", "is not a token")
	}
	if removes := len(s.GetValue()) == 0; removes && s.GetRevision() != 2 || !removes && s.GetRevision() != 1 {
		return dsv.Invalid("revision", "must be 1 with a value, to make a token, or 2 without one, to remove it")
	}
	return nil
}

// readSetting returns the token that a setting would make, nil if it is to remove one.
func readSetting(s *metapb.Setting, at int64) (*metapb.Token, error) {
	if len(s.GetValue()) == 0 {
		return nil, nil
	}
	made := new(metapb.Token)
	if proto.Unmarshal(s.GetValue(), made) != nil || made.GetId() != s.GetId() || made.GetLifeUs() < 0 || made.GetLifeUs() > maxLife {
		return nil, dsv.Invalid("value", "is not a token")
	}
	if _, err := auth.FromProto(made); err != nil {
		return nil, err
	}
	made.CreatedUs, made.CreatedBy, made.ExpiresUs = at, s.GetAuthor(), 0
	if s.GetAuthor() != auth.Operator {
		made.CreatedBy = "token:" + s.GetAuthor()
	}
	if made.GetLifeUs() > 0 {
		made.ExpiresUs = at + made.GetLifeUs()
	}
	return made, nil
}

// maxLife is the longest life of a token that ends, in microseconds: 10,000 years.
const maxLife = 10_000 * 365 * 24 * 3600 * dsv.MicrosPerSecond

// verifySigner returns nil if the author of a setting has signed it, and may do so.
func verifySigner(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64) error {
	scope := auth.Scope(s, conf.Scope())
	if s.GetAuthor() == auth.Operator {
		if !auth.SignedByAny(conf.Operators, scope, s) {
			return dsv.E(dsv.KindDenied, dsv.CodeAdministration, "no key of the operator that is in force has signed this")
		}
		return nil
	}
	if !auth.IsID(s.GetAuthor()) {
		return dsv.Invalid("author", "is not a token id")
	}
	author, err := ActiveTokens.Find(tx, s.GetAuthor())
	if err != nil {
		return err
	}
	var grants []auth.Grant
	if g, err := auth.FromProto(author); err == nil { // else it is revoked, or never was
		grants = append(grants, g)
	}
	return auth.NewTokenSet(0, grants).VerifyAdmin(s.GetAuthor(), at, func(key []byte) bool { return auth.Signed(key, scope, s) })
}
