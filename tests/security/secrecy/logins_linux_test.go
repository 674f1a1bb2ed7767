package secrecy

import (
	"bytes"
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/need"
)

// After end-to-end logins, k-1 nodes have seen the claims, but neither the JWT's signature nor the secret of the pass.
// The same search finds both after the same logins at a gateway.
func TestNodesSeeNothingOfEndToEndLogins(t *testing.T) {
	long.Only(t)
	need.Root(t) // Nobody else may read a node's memory.
	h := startWatched(t)
	fingerprint := must[string](t)(h.Protect(t.Context(), "vault"))
	keys := []*issuer.Key{issuer.NewKey("RS256"), issuer.NewKey("ES256")}
	from := dsv.Issuer{PolicyItem: dsv.PolicyItem{Name: "ordinary"}, Kind: dsv.IssuerJWT, Issuer: "ci", Keys: issuer.JWKS(keys...)}
	sealed := from
	sealed.Name = "vault"
	sealed.EndToEnd = true
	sealed.Audience = dsv.EndToEndAudience
	for _, i := range []dsv.Issuer{from, sealed} {
		if err := h.Trust(t.Context(), i, h.name.text, time.Hour); err != nil {
			t.Fatal(err)
		}
	}

	for _, key := range keys {
		unsigned, marks := h.logInAndWrite(t, key, sealed.Audience, "vault", "DSV_FINGERPRINT="+fingerprint)
		for i := range watched {
			for what, seen := range h.seenBy(t, i) {
				if found := find(seen, marks); found != "" {
					t.Errorf("%s: the %s of %s has the %s", key.Algorithm, what, h.NodeID(i), found)
				}
				if i == 0 && !bytes.Contains(seen, []byte(unsigned)) { // The client's only endpoint is always asked.
					t.Errorf("%s: the %s lacks even the claims, so the search shows nothing", key.Algorithm, what)
				}
			}
		}

		_, marks = h.logInAndWrite(t, key, "dsv", "ordinary")
		for what, seen := range h.seenBy(t, 0) {
			found := find(seen, marks)
			t.Logf("%s: the %s of a gateway has the %s", key.Algorithm, what, found)
			// A gateway wipes a signature after the login, so its memory need not have it any more.
			if !strings.Contains(found, "token as") || what == "traffic" && !strings.Contains(found, "signature as") {
				t.Errorf("%s: the search misses what the %s of a gateway must have", key.Algorithm, what)
			}
		}
	}
}

// logInAndWrite has dsvctl log in at the first node, and use its pass. It returns the JWT without its signature, and the
// marks of that signature and the pass.
func (h *house) logInAndWrite(t *testing.T, key *issuer.Key, audience, ns string, env ...string) (string, []mark) {
	ctl := func(credential string, args ...string) []byte {
		cmd := h.Ctl(t.Context(), args...)
		cmd.Env = append(append(cmd.Env, env...), "DSV_ADDR="+h.Endpoint(0), "DSV_TOKEN_FILE=", credential)
		cmd.Stdin = strings.NewReader("value")
		cmd.Stderr = t.Output()
		return bytes.TrimSpace(must[[]byte](t)(cmd.Output()))
	}
	jwt := key.Sign(issuer.Claims{"iss": "ci", "sub": h.name.text, "aud": audience})
	pass := ctl("DSV_JWT="+jwt, "login", "--print-token")
	ctl("DSV_TOKEN="+string(pass), "secret", "create", ns+":"+key.Algorithm, "-")
	ctl("DSV_JWT="+jwt, "secret", "get", ns+":"+key.Algorithm)

	dot := strings.LastIndexByte(jwt, '.')
	signature := crypt.Must(base64.RawURLEncoding.DecodeString(jwt[dot+1:]))
	secretPart := signature[len(signature)-32:] // Of ECDSA this is s. A proof shows r, which logs nobody in.
	return jwt[:dot], append(marksOfToken(t, dsv.SecretOf(pass)), markOf("signature", string(secretPart)))
}
