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
	"github.com/dsvault/dsv/internal/proof"
)

// TokenType is the type of settings that hold a token. The value is a metapb.Token.
const TokenType = "token"

// Setting is what an administrator signs.
type Setting = metapb.Setting

// Request says what a new token is for.
type Request struct {
	Name     string        // for people
	Prefixes []string      // namespaces, each with all below it; "" = all
	Verbs    []string      // see AllVerbs, or admin alone
	Roles    []string      // in place of Prefixes and Verbs
	Life     time.Duration // from when the log has it; 0 = for ever
	EndToEnd bool          // see [Token.EndToEndText]
}

// Issue returns the setting that puts a new token in force once an administrator has signed
// it. The error is KindInvalid and names the field of r.
func Issue(t Token, r Request) (*metapb.Setting, error) {
	switch {
	case r.Name == "":
		return nil, dsv.Invalid("name", "is missing: say what the token is for")
	case len(r.Roles) > 0 && len(r.Prefixes)+len(r.Verbs) > 0:
		return nil, dsv.Invalid("role", "says what the token may do: give no prefixes or rights with it")
	case len(r.Roles) == 0 && len(r.Prefixes) == 0:
		return nil, dsv.Invalid("prefixes", `is missing: name the namespaces, or "" for all`)
	case len(r.Roles) == 0 && len(r.Verbs) == 0:
		return nil, dsv.Invalid("verbs", "is missing: name one or more of "+AllVerbs.String())
	case r.Life != 0 && r.Life < time.Second:
		return nil, dsv.Invalid("life", "must be at least 1s")
	}
	key := t.Public()
	row := &metapb.Token{Id: t.ID, Key: key[:], Name: r.Name, Prefixes: r.Prefixes, Verbs: r.Verbs, LifeUs: r.Life.Microseconds()}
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

// Revocation is the setting that ends a token for good.
func Revocation(id string) *metapb.Setting { return Deletion(TokenType, id) }

// Deletion is the setting that ends an item of any type for good. Its revision is always 2, so no update can
// outrun it.
func Deletion(typ, id string) *metapb.Setting {
	return &metapb.Setting{Type: typ, Id: id, Revision: 2}
}

// Operator is the author of settings that a key of the operator has signed. It stands above all
// tokens, and so makes a new administrator where the last token was lost.
const Operator = "operator"

// Scope returns what a setting is signed for.
// A revocation counts in the cluster for ever. A new token counts only under the CONFIG in force: a cluster
// that is restored has forgotten newer tokens, and nobody must bring a revoked one back by its record.
func Scope(s *Setting, of dsv.SettingScope) string {
	if len(s.GetValue()) == 0 {
		return of.Cluster
	}
	return of.Config
}

// Sign signs a setting for its Scope as its author, who needs the verb admin.
func (t Token) Sign(scope string, s *Setting) {
	key := t.Key()
	defer clear(key)
	SignAs(t.ID, key, scope, s)
}

// SignAs signs a setting with the key of an author.
func SignAs(author string, key ed25519.PrivateKey, scope string, s *Setting) {
	s.Author = author
	s.Signature = proof.Sign(key, proof.Setting, scope, signed(s)...)
}

// ToSend is a signed setting as the API takes it.
func ToSend(s *metapb.Setting) dsv.Setting {
	return dsv.Setting{Type: s.Type, ID: s.Id, Revision: s.Revision, Value: s.Value, Author: s.Author, Signature: s.Signature}
}

// SignCommand returns the header DSV-Signature of a command to one store on one TLS connection.
func (t Token) SignCommand(cluster string, store, connection, command []byte) string {
	key := t.Key()
	defer clear(key)
	return t.ID + "." + base64.RawURLEncoding.EncodeToString(proof.Sign(key, proof.Command, cluster, store, connection, command))
}

// Signed reports whether the owner of a public key has signed a setting.
func Signed(key []byte, scope string, s *metapb.Setting) bool {
	return proof.Verify(key, s.GetSignature(), proof.Setting, scope, signed(s)...)
}

// SignedByAny is Signed for any one of several keys.
func SignedByAny(keys [][]byte, scope string, s *metapb.Setting) bool {
	return slices.ContainsFunc(keys, func(key []byte) bool { return Signed(key, scope, s) })
}

func signed(s *metapb.Setting) [][]byte {
	return [][]byte{[]byte(s.GetType()), []byte(s.GetId()), binary.BigEndian.AppendUint64(nil, s.GetRevision()), []byte(s.GetAuthor()), crypt.Sum(s.GetValue())}
}
