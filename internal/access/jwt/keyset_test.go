package jwt

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

// jwk returns one key as an element of a set.
func jwk(k *issuer.Key) string {
	return strings.TrimSuffix(strings.TrimPrefix(issuer.JWKS(k), `{"keys":[`), "]}")
}

func TestUnusableKeysAreLeftOut(t *testing.T) {
	good := issuer.NewKey("ES256")
	rsa := func(bits int, e, more string) string {
		return fmt.Sprintf(`{"kty":"RSA","n":%q,"e":%q%s}`, strings.Repeat("____", bits/24), e, more)
	}
	p521 := crypt.Must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader))
	for key, says := range map[string]string{
		rsa(2400, "Aw", ""):                    "exponent",
		rsa(2040, "AQAB", ""):                  "2040 bits",
		rsa(4104, "AQAB", ""):                  "too large",
		rsa(2400, "AQAB", `,"use":"enc"`):      "enc",
		rsa(2400, "AQAB", `,"use":"jwt-svid"`): "jwt-svid",
		rsa(2400, "AQAB", `,"alg":"PS256"`):    "PS256",
		`{"kty":"oct","k":"c2VjcmV0"}`:         "no public key",
		jwk(&issuer.Key{Private: p521}):        "P-521",
	} {
		set, err := ParseKeySet([]byte(`{"keys":[{"kty":"future","kid":"x"},`+key+","+jwk(good)+"]}"), UseSignature)
		if err != nil || len(set.Keys) != 1 || set.Keys[0].ID != good.ID || !strings.Contains(fmt.Sprint(set.Unusable), says) {
			t.Errorf("%s: %+v, %v", says, set, err)
		}
	}
}

func TestWhatIsNoKeySet(t *testing.T) {
	key := issuer.NewKey("ES256")
	private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: crypt.Must(x509.MarshalPKCS8PrivateKey(key.Private))})
	for _, text := range []string{
		"", "{}", "null", `{"keys":null}`, `{"keys":{}}`, "<html>", string(private),
		`{"keys":[]}` + strings.Repeat(" ", MaxKeySet),
		`{"keys":[` + strings.Repeat(jwk(key)+",", MaxKeys) + jwk(key) + "]}",
	} {
		if _, err := ParseKeySet([]byte(text), UseSignature); err == nil {
			t.Errorf("%.40q is accepted", text)
		}
	}
}

func TestPastedKeys(t *testing.T) {
	key := issuer.NewKey("ES256")
	token, signature := parse(t, key.Sign(nil))
	public := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: crypt.Must(x509.MarshalPKIXPublicKey(key.Private.Public()))})
	blank := new(x509.Certificate)
	certificate := crypt.Must(x509.CreateCertificate(rand.Reader, blank, blank, key.Private.Public(), key.Private))
	for _, text := range []string{
		string(public),
		"\ufeff" + strings.ReplaceAll(string(public), "\n", "\r\n"),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})),
		"\ufeff" + issuer.JWKS(key) + "\r\n",
	} {
		if !onlyKey(t, text).Verify(token, signature) {
			t.Errorf("%.40q does not verify", text)
		}
	}
}

func TestAKeyFitsOnlyItsAlgorithms(t *testing.T) {
	all := vectors(t)
	for ofKey, k := range all {
		for ofToken, v := range all {
			want := ofKey == ofToken || ofKey[0] == 'R' && ofToken[0] == 'R'
			if k.key.MatchesHeader(v.token) != want {
				t.Errorf("the key of %s and a JWT of %s: want %v", ofKey, ofToken, want)
			}
		}
	}
}
