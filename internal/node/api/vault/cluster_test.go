// The tests of package vault_test use Vault's API on a cluster in one process, and need no client of Vault.

package vault_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// user calls the first node of a cluster in this process.
type user struct {
	url, token string
	admin      string // the admin token
	nodes      []string
	transport  *http.Transport
	native     *client.Client
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startCluster(t testing.TB) user {
	layout := setup.Layout{Dir: t.TempDir()}
	c, err := dev.Start(t.Context(), dev.Options{Dir: layout.Dir})
	check(t, err)
	t.Cleanup(func() { check(t, c.Close()) })
	read := func(file string) string {
		text, err := os.ReadFile(file)
		check(t, err)
		return strings.TrimSpace(string(text))
	}
	u := user{url: c.Endpoints()[0], nodes: c.Endpoints(), token: read(layout.Token()), admin: read(layout.AdminToken())}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(layout.CACert())))
	u.transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, MaxIdleConnsPerHost: clients}
	t.Cleanup(u.transport.CloseIdleConnections)
	u.native, err = client.New(client.Config{
		Endpoints: []string{u.url}, CAFile: layout.CACert(), Token: dsv.SecretOf([]byte(u.token)),
	})
	check(t, err)
	t.Cleanup(func() { u.native.Close() })
	return u
}

func (u user) with(token string) user {
	u.token = token
	return u
}

// at returns a user who calls another node.
func (u user) at(node int) user {
	u.url = u.nodes[node%len(u.nodes)]
	return u
}

// limited returns a user with a new token.
func (u user) limited(t testing.TB, prefix string, verbs auth.Verb) user {
	return u.issued(t, auth.TokenRequest{Name: "limited", Prefixes: []string{prefix}, Verbs: verbs.Names()})
}

// ruled returns a user with a new role, whose rules are written as for dsvctl role create.
func (u user) ruled(t testing.TB, rules ...string) user {
	role := dsv.Role{PolicyItem: dsv.PolicyItem{Name: "r" + strings.ToLower(rand.Text())}}
	for _, rule := range rules {
		secrets, verbs, _ := strings.Cut(rule, "=")
		role.Rules = append(role.Rules, dsv.Rule{Prefix: secrets, Verbs: strings.Split(verbs, ",")})
	}
	setting, err := auth.RoleSetting(role)
	check(t, err)
	u.apply(t, setting)
	return u.issued(t, auth.TokenRequest{Name: role.Name, Roles: []string{role.Name}})
}

func (u user) issued(t testing.TB, request auth.TokenRequest) user {
	token := auth.NewToken()
	setting, err := auth.Issue(token, request)
	check(t, err)
	u.apply(t, setting)
	return u.with(string(token.Text().Reveal()))
}

// apply signs a setting with the admin token, and stores it.
func (u user) apply(t testing.TB, setting *auth.Setting) {
	admin, err := auth.ParseToken([]byte(u.admin))
	check(t, err)
	scope, err := u.native.SettingScope(t.Context())
	check(t, err)
	admin.Sign(auth.SigningScope(setting, scope), setting)
	_, err = u.native.PutSetting(t.Context(), auth.ToAPISetting(setting))
	check(t, err)
}

// call sends "METHOD PATH [BODY]". Headers come as names and values in turn.
func (u user) call(t testing.TB, request string, headers ...string) (status int, body string) {
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	r, err := http.NewRequest(method, u.url+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	if u.token != "" {
		r.Header.Set("X-Vault-Token", u.token)
	}
	if method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	response, err := u.transport.RoundTrip(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Error(err)
	}
	return response.StatusCode, string(text)
}

// want checks the status of a call and a part of its body, and returns the body.
func (u user) want(t testing.TB, request string, status int, part string, headers ...string) string {
	t.Helper()
	got, body := u.call(t, request, headers...)
	if got != status || !strings.Contains(body, part) {
		t.Errorf("%.200s: %d %.500s\nwant %d with %.200s", request, got, body, status, part)
	}
	return body
}

// envelope has the fields of answers that tests pass on.
type envelope struct {
	Data struct{ Keys []string }
	Auth struct {
		Token    string `json:"client_token"`
		Accessor string
	}
}

func decode(t testing.TB, body string) (e envelope) {
	t.Helper()
	check(t, json.Unmarshal([]byte(body), &e))
	return e
}
