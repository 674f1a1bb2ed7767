package auth

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"strings"

	"github.com/dsvault/dsv"
)

const (
	scheme     = "dsv."
	idBytes    = 8
	idSize     = 2 * idBytes
	secretSize = 32
	textSize   = len(scheme) + idSize + 1 + 43 // 43 = unpadded base64 of 32 bytes
)

// Token is a bearer token. A token that [NewToken] or [ParseToken] returned is well-formed; the
// zero Token matches no grant.
type Token struct {
	ID     string     // 16 of [0-9a-f]; no secret
	Secret dsv.Secret // 32 bytes
}

// NewToken generates a new token.
func NewToken() Token {
	var id [idBytes]byte
	secret := make([]byte, secretSize)
	_, _ = rand.Read(id[:])
	_, _ = rand.Read(secret)
	return Token{ID: hex.EncodeToString(id[:]), Secret: dsv.SecretOf(secret)}
}

// ParseToken reads the text of a token. It accepts exactly what Text, AdminText and EndToEndText write
// and does not keep b. The error is KindUnauthenticated and repeats nothing of
// b.
func ParseToken(b []byte) (Token, error) {
	b, admin := bytes.CutPrefix(b, []byte(dsv.AdminPrefix))
	if !admin {
		b = bytes.TrimPrefix(b, []byte(dsv.EndToEndPrefix))
	}
	if len(b) != textSize || !bytes.HasPrefix(b, []byte(scheme)) || b[len(scheme)+idSize] != '.' {
		return Token{}, errInvalidToken
	}
	id := string(b[len(scheme) : len(scheme)+idSize])
	if !IsID(id) {
		return Token{}, errInvalidToken
	}
	// The decoder skips line breaks, so the decoded length is checked to detect them.
	secret := make([]byte, secretSize+1)
	n, err := base64.RawURLEncoding.Strict().Decode(secret, b[len(scheme)+idSize+1:])
	if err != nil || n != secretSize {
		clear(secret)
		return Token{}, errInvalidToken
	}
	return Token{ID: id, Secret: dsv.SecretOf(secret[:n])}, nil
}

// IsID reports whether s has the form of a token's id.
func IsID(s string) bool {
	return len(s) == idSize && strings.Trim(s, "0123456789abcdef") == ""
}

// Text is the form ParseToken reads. The caller wipes it.
func (t Token) Text() dsv.Secret { return t.text(scheme) }

// AdminText is Text for an admin token. Clients refuse to send it.
func (t Token) AdminText() dsv.Secret { return t.text(dsv.AdminPrefix + scheme) }

func (t Token) text(prefix string) dsv.Secret {
	b := make([]byte, 0, len(prefix)+textSize)
	b = append(b, prefix+t.ID+"."...)
	return dsv.SecretOf(base64.RawURLEncoding.AppendEncode(b, t.Secret.Reveal()))
}

// errInvalidToken is the same error for every token that is not valid.
var errInvalidToken = dsv.E(dsv.KindUnauthenticated, dsv.CodeUnauthenticated, "the token is unknown, wrong or expired")
