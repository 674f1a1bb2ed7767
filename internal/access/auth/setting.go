package auth

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// TokenType is the type of settings that hold a token. The value is a metapb.Token.
const TokenType = "token"

// Setting is what an admin signs.
type Setting = metapb.Setting

// TokenRequest describes a token that is to be issued.
type TokenRequest struct {
	Name     string        // for display
	Prefixes []string      // namespaces, each with all below it; "" = all
	Verbs    []string      // see AllVerbs, or admin alone
	Roles    []string      // in place of Prefixes and Verbs
	TTL      time.Duration // from the setting's log time; 0 = for ever
	EndToEnd bool          // see [Token.EndToEndText]
}

// Issue returns the setting that activates a new token once an admin has signed it. The error is KindInvalid and names
// the field of r.
func Issue(t Token, r TokenRequest) (*metapb.Setting, error) {
	switch {
	case r.Name == "":
		return nil, dsv.Invalid("name", "is missing: say what the token is for")
	case len(r.Roles) > 0 && len(r.Prefixes)+len(r.Verbs) > 0:
		return nil, dsv.Invalid("role", "already defines what the token may do, so give no prefixes or rights with it")
	case len(r.Roles) == 0 && len(r.Prefixes) == 0:
		return nil, dsv.Invalid("prefixes", `is missing: name the namespaces, or "" for all`)
	case len(r.Roles) == 0 && len(r.Verbs) == 0:
		return nil, dsv.Invalid("verbs", "is missing: name one or more of "+AllVerbs.String())
	case r.TTL != 0 && r.TTL < time.Second:
		return nil, dsv.Invalid("life", "must be at least 1s")
	}
	key := t.Public()
	row := &metapb.Token{Id: t.ID, Key: key[:], Name: r.Name, Prefixes: r.Prefixes, Verbs: r.Verbs, LifeUs: r.TTL.Microseconds()}
	if r.EndToEnd {
		row.Key = nil
		row.EndToEndKey = key[:]
	}
	if roles := sortedSet(r.Roles); len(roles) == 1 {
		row.Role = roles[0]
	} else {
		row.Roles = roles
	}
	if _, err := FromProto(row); err != nil {
		first := dsv.AsError(err)
		return nil, dsv.Invalid(first.Field, first.Detail)
	}
	value, err := proto.Marshal(row)
	return &metapb.Setting{Type: TokenType, Id: t.ID, Revision: 1, Value: value}, err
}

// Revocation returns the setting that revokes a token for good.
func Revocation(id string) *metapb.Setting { return Deletion(TokenType, id) }

// Deletion returns the setting that deletes an item of any type for good. Its revision is always 2, so a concurrent
// update cannot make it stale.
func Deletion(typ, id string) *metapb.Setting {
	return &metapb.Setting{Type: typ, Id: id, Revision: 2}
}

// Operator is the author of settings that an operator key has signed. It outranks all tokens, so it can make a new
// admin token when the last one was lost.
const Operator = "operator"

// SigningScope returns the scope that a setting's signature is bound to. A revocation is valid in the cluster for ever.
// A new token is valid only under the active CONFIG: a restored cluster has forgotten newer settings, and nobody must
// bring a revoked token back by replaying its log record.
func SigningScope(s *Setting, of dsv.SettingScope) string {
	if len(s.GetValue()) == 0 {
		return of.Cluster
	}
	return of.Config
}

// Sign signs a setting for its SigningScope, with t as its author. The token needs the verb admin.
func (t Token) Sign(scope string, s *Setting) {
	key := t.Key()
	defer clear(key)
	SignAs(t.ID, key, scope, s)
}

// SignAs signs a setting with the key of an author.
func SignAs(author string, key ed25519.PrivateKey, scope string, s *Setting) {
	s.Author = author
	s.Signature = proof.Sign(key, proof.Setting, scope, signedFields(s)...)
}

// ToAPISetting converts a signed setting to the form that the API takes.
func ToAPISetting(s *metapb.Setting) dsv.Setting {
	return dsv.Setting{Type: s.Type, ID: s.Id, Revision: s.Revision, Value: s.Value, Author: s.Author, Signature: s.Signature}
}

// SignCommand returns the header DSV-Signature of a command to one store on one TLS connection.
func (t Token) SignCommand(cluster string, store, connection, command []byte) string {
	key := t.Key()
	defer clear(key)
	return t.ID + "." + base64.RawURLEncoding.EncodeToString(proof.Sign(key, proof.Command, cluster, store, connection, command))
}

// VerifySetting reports whether a setting is signed with the given key for the scope.
func VerifySetting(key []byte, scope string, s *metapb.Setting) bool {
	return proof.Verify(key, s.GetSignature(), proof.Setting, scope, signedFields(s)...)
}

// VerifySettingAny is VerifySetting for any one of several keys.
func VerifySettingAny(keys [][]byte, scope string, s *metapb.Setting) bool {
	return slices.ContainsFunc(keys, func(key []byte) bool { return VerifySetting(key, scope, s) })
}

func signedFields(s *metapb.Setting) [][]byte {
	return [][]byte{[]byte(s.GetType()), []byte(s.GetId()), binary.BigEndian.AppendUint64(nil, s.GetRevision()), []byte(s.GetAuthor()), crypt.Sum(s.GetValue())}
}
