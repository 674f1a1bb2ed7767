package issuer

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
)

// provider has the endpoints at which a user logs in. Whoever visits one is that user, and consents unless the query
// has "deny". Codes and refresh tokens work once.
type provider struct {
	*Issuer
	user Claims

	grantsMu sync.Mutex
	grants   map[string]url.Values // by code or refresh token: the request that it was given for
}

// ServeUser makes the issuer an OpenID provider with the code, device and refresh flows, for one user.
func (i *Issuer) ServeUser(user Claims) {
	p := &provider{Issuer: i, user: user, grants: map[string]url.Values{}}
	for pattern, serve := range map[string]http.HandlerFunc{
		"GET /authorize": p.authorize,
		"POST /device":   p.device,
		"GET /activate":  p.activate,
		"POST /token":    p.token,
		"POST /revoke":   p.revoke,
	} {
		i.Mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			_ = r.ParseForm() // A malformed form is refused as an empty one.
			p.grantsMu.Lock()
			defer p.grantsMu.Unlock()
			serve(w, r)
		})
	}
	i.Advertise("authorization_endpoint", i.URL+"/authorize")
	i.Advertise("device_authorization_endpoint", i.URL+"/device")
	i.Advertise("token_endpoint", i.URL+"/token")
	i.Advertise("revocation_endpoint", i.URL+"/revoke")
	i.Advertise("scopes_supported", []string{"openid", "email", "phone", "offline_access"})
}

func (p *provider) grant(request url.Values) string {
	code := rand.Text()
	p.grants[code] = request
	return code
}

func (p *provider) authorize(w http.ResponseWriter, r *http.Request) {
	answer := url.Values{"state": r.Form["state"]}
	if r.Form.Has("deny") {
		answer.Set("error", "access_denied")
	} else {
		answer.Set("code", p.grant(r.Form))
	}
	http.Redirect(w, r, r.Form.Get("redirect_uri")+"?"+answer.Encode(), http.StatusFound)
}

func (p *provider) device(w http.ResponseWriter, r *http.Request) {
	r.Form.Set("error", "authorization_pending")
	code := p.grant(r.Form)
	sendJSON(w, http.StatusOK, Claims{
		"device_code": code, "user_code": code, "interval": 1, "expires_in": 300,
		"verification_uri": p.URL + "/activate", "verification_uri_complete": p.URL + "/activate?code=" + code,
	})
}

func (p *provider) activate(w http.ResponseWriter, r *http.Request) {
	switch request := p.grants[r.Form.Get("code")]; {
	case request == nil:
		http.NotFound(w, r)
	case r.Form.Has("deny"):
		request.Set("error", "access_denied")
	default:
		request.Del("error")
	}
}

func (p *provider) token(w http.ResponseWriter, r *http.Request) {
	code := r.Form.Get("code") + r.Form.Get("device_code") + r.Form.Get("refresh_token")
	request := p.grants[code]
	if request.Has("error") {
		sendJSON(w, http.StatusBadRequest, Claims{"error": request.Get("error")})
		return
	}
	delete(p.grants, code)
	challenge := sha256.Sum256([]byte(r.Form.Get("code_verifier")))
	proven := r.Form.Has("refresh_token") || request.Get("code_challenge") == base64.RawURLEncoding.EncodeToString(challenge[:])
	if request == nil || !proven || request.Get("client_id") != r.Form.Get("client_id") {
		sendJSON(w, http.StatusBadRequest, Claims{"error": "invalid_grant"})
		return
	}
	answer := Claims{
		"access_token": rand.Text(),
		"token_type":   "Bearer",
		"id_token":     p.Sign(p.user.With(Claims{"aud": request.Get("client_id")})),
	}
	if slices.Contains(strings.Fields(request.Get("scope")), "offline_access") {
		answer["refresh_token"] = p.grant(request)
	}
	sendJSON(w, http.StatusOK, answer)
}

func (p *provider) revoke(w http.ResponseWriter, r *http.Request) {
	token := r.Form.Get("token")
	if request := p.grants[token]; request != nil && request.Get("client_id") != r.Form.Get("client_id") {
		sendJSON(w, http.StatusUnauthorized, Claims{"error": "invalid_client"})
		return
	}
	delete(p.grants, token)
}

func sendJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // The client may have left.
}
