package jwt

import (
	"bytes"
	"crypto"
	_ "crypto/sha256" // These two register the hashes of the algorithms.
	_ "crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"

	"github.com/dsvault/dsv"
)

// hashes has the supported algorithms, each with its hash.
var hashes = map[string]crypto.Hash{
	"RS256": crypto.SHA256,
	"RS384": crypto.SHA384,
	"RS512": crypto.SHA512,
	"ES256": crypto.SHA256,
	"ES384": crypto.SHA384,
}

// Token is a well-formed JWT without its signature. Nothing in it is verified.
type Token struct {
	Unsigned  []byte // header.payload
	Algorithm string
	KeyID     string
	Claims    map[string]any // numbers are of the type json.Number
}

// Parse reads a JWT in compact form, and ignores white space around it. The caller wipes the signature.
// The error is a [dsv.LoginRefused].
func Parse(text []byte) (_ *Token, signature dsv.Secret, _ error) {
	text = bytes.TrimSpace(text)
	if len(text) > dsv.MaxJWT {
		return nil, dsv.Secret{}, errTooLong
	}
	switch bytes.Count(text, []byte(".")) {
	case 2:
	case 4:
		return nil, dsv.Secret{}, malformed("it is encrypted (JWE), and only a signed JWT can log in")
	default:
		return nil, dsv.Secret{}, malformed("it does not have three parts with dots between them")
	}
	dot := bytes.LastIndexByte(text, '.')
	t, err := ParseUnsigned(text[:dot])
	if err != nil {
		return nil, dsv.Secret{}, err
	}
	raw, ok := decode(text[dot+1:])
	if !ok {
		clear(raw)
		return nil, dsv.Secret{}, malformed("its signature is not base64url")
	}
	return t, dsv.SecretOf(raw), nil
}

// ParseUnsigned reads what [Token.Unsigned] has. It does not keep text.
func ParseUnsigned(text []byte) (*Token, error) {
	if len(text) > dsv.MaxJWT {
		return nil, errTooLong
	}
	first, second, _ := bytes.Cut(text, []byte("."))
	header, err := decodeObject("header", first)
	if err != nil {
		return nil, err
	}
	if _, critical := header["crit"]; critical {
		return nil, malformed("its header demands extensions (crit), and none is supported")
	}
	t := &Token{Unsigned: bytes.Clone(text)}
	t.Algorithm, _ = header["alg"].(string)
	t.KeyID, _ = header["kid"].(string)
	if hashes[t.Algorithm] == 0 {
		return nil, dsv.LoginRefused(dsv.Fault{
			Code:   dsv.ReasonAlgorithm,
			Detail: fmt.Sprintf("the JWT's algorithm is %.16q: use RS256, RS384, RS512, ES256 or ES384", t.Algorithm),
		})
	}
	t.Claims, err = decodeObject("payload", second)
	if err != nil {
		return nil, err
	}
	return t, nil
}

// Text returns a claim that is a string, or "". Further names lead into nested objects.
func (t *Token) Text(names ...string) string {
	var value any = t.Claims
	for _, name := range names {
		object, _ := value.(map[string]any)
		value = object[name]
	}
	text, _ := value.(string)
	return text
}

// digest returns what the issuer has signed.
func (t *Token) digest() digest {
	hash := hashes[t.Algorithm]
	h := hash.New()
	h.Write(t.Unsigned)
	return digest{hash, h.Sum(nil)}
}

// decodeObject reads a part of a JWT. It refuses what two parsers could read differently: duplicate names, and
// text that is not UTF-8.
func decodeObject(name string, part []byte) (map[string]any, error) {
	raw, ok := decode(part)
	if !ok {
		return nil, malformed("its " + name + " is not base64url")
	}
	var object map[string]any
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	if !jsontext.Value(raw).IsValid() || d.Decode(&object) != nil || object == nil {
		return nil, malformed("its " + name + " is not a JSON object with unique names")
	}
	return object, nil
}

// decode reads unpadded base64url. The decoder skips line breaks, so the length is checked to detect them.
func decode(part []byte) ([]byte, bool) {
	raw, err := base64.RawURLEncoding.Strict().AppendDecode(nil, part)
	return raw, err == nil && base64.RawURLEncoding.EncodedLen(len(raw)) == len(part)
}

var errTooLong = malformed(fmt.Sprintf("it is longer than %d bytes", dsv.MaxJWT))

func malformed(why string) error {
	return dsv.LoginRefused(dsv.Fault{Code: dsv.ReasonMalformed, Detail: "the JWT is not well-formed: " + why})
}
