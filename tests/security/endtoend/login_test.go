package endtoend

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/e2etest"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/long"
)

const (
	subject = "deploy-job"
	// audience is like one that a provider assigns, which tells a client nothing of the mode.
	audience = "sealed"
)

// provider signs JWTs for an ordinary and an end-to-end issuer, which both give the subject all rights.
type provider struct {
	*issuer.Issuer
	site               *site
	ordinary, endToEnd string // the names of the issuers
}

func (s *site) newProvider(t testing.TB, ttl time.Duration) provider {
	p := provider{Issuer: issuer.Start(t), site: s, ordinary: rand.Text(), endToEnd: rand.Text()}
	i := dsv.Issuer{Kind: dsv.IssuerJWT, Issuer: p.ordinary, JWKSURL: p.URL + issuer.KeysPath, CA: p.CA}
	i.Name = p.ordinary
	must(t, s.Trust(t.Context(), i, subject, ttl))
	i.Name = p.endToEnd
	i.EndToEnd = true
	i.Audience = audience
	must(t, s.Trust(t.Context(), i, subject, ttl))
	return p
}

func (p provider) claims() issuer.Claims {
	return issuer.Claims{"iss": p.ordinary, "sub": subject, "aud": audience}
}

func (p provider) jwtFor(audiences ...string) string {
	return p.Sign(p.claims().With(issuer.Claims{"aud": audiences}))
}

// config returns that of a client which logs in by itself.
func (p provider) config() client.Config {
	cfg := p.site.pinned
	cfg.Token = dsv.Secret{}
	cfg.Login = &client.AutoLogin{JWT: func(context.Context) (dsv.Secret, error) { return secret(p.jwtFor(audience)), nil }}
	return cfg
}

func (p provider) login(t *testing.T, jwt string) (dsv.Login, error) {
	return connect(t, p.config(), e2e.Transport{}).Login(t.Context(), dsv.LoginRequest{JWT: secret(jwt)})
}

func (p provider) logOut(t *testing.T) {
	logout := crypt.Must(auth.LogoutSetting(auth.LogoutTarget{Issuer: p.endToEnd, Name: subject}, 0))
	must(t, p.site.PutAdminSetting(t.Context(), p.site.ordinary(t), logout))
}

func wantReason(t *testing.T, err error, want dsv.Code) {
	t.Helper()
	if dsv.CodeOf(err) != dsv.CodeLoginRefused || dsv.AsError(err).Faults[0].Code != want {
		t.Errorf("got %v, want a refusal with the reason %s", err, want)
	}
}

func TestALoginReachesAProtectedPrefix(t *testing.T) {
	s := shared(t)
	p := s.newProvider(t, time.Hour)
	cfg := p.config()
	var logins []dsv.Login
	cfg.Login.LoggedIn = func(l dsv.Login) { logins = append(logins, l) }
	c := connect(t, cfg, e2e.Transport{})
	path := newPath()
	put(t, c, path, "one")
	me, err := c.WhoAmI(t.Context())
	must(t, err)
	if first := logins[0]; !me.EndToEnd || me.Name != subject || me.Caller != first.Caller || me.Accessor != first.Accessor {
		t.Errorf("the login %+v is known as %+v", first, me)
	}

	child, err := c.CreateChildToken(t.Context(), 0)
	must(t, err)
	cfg = s.pinned
	cfg.Token = child.Token
	asChild := connect(t, cfg, e2e.Transport{})
	put(t, asChild, path, "two")
	must(t, c.RevokeSelf(t.Context()))
	if _, err := asChild.Get(t.Context(), path, nil); dsv.KindOf(err) != dsv.KindUnauthenticated {
		t.Errorf("the child of a revoked pass gets %v", err)
	}
	wantValue(t, c, path, 2, "two")
	if len(logins) != 2 {
		t.Errorf("%d logins, want a second one after the revocation", len(logins))
	}

	must(t, cluster.Retry(t.Context(), waitTimeout, func() error {
		filter := dsv.AuditFilter{Caller: me.Caller, Operation: dsv.AuditLogin}
		page, err := s.ordinary(t).AuditEvents(t.Context(), filter, "", 100)
		if err == nil && !strings.Contains(fmt.Sprint(page.Events), p.endToEnd) {
			return errors.New("the audit log lacks the login")
		}
		return err
	}))
}

func TestRefusedLogins(t *testing.T) {
	p := shared(t).newProvider(t, time.Hour)
	with := func(claim string, value any) string { return p.Sign(p.claims().With(issuer.Claims{claim: value})) }
	genuine, other := p.jwtFor(audience), p.jwtFor("other")
	for want, jwt := range map[dsv.Code]string{
		dsv.ReasonAudience:      p.jwtFor("dsv"),
		dsv.ReasonClaim:         with("sub", "stranger"),
		dsv.ReasonExpired:       with("exp", 1),
		dsv.ReasonUnknownIssuer: with("iss", "nobody"),
		dsv.ReasonKey:           issuer.NewKey("ES256").Sign(p.claims()),
		dsv.ReasonSignature:     genuine[:strings.LastIndex(genuine, ".")] + other[strings.LastIndex(other, "."):],
		dsv.ReasonMalformed:     "text",
	} {
		_, err := p.login(t, jwt)
		wantReason(t, err, want)
	}
}

func TestLoginsBesideTwoLiars(t *testing.T) {
	s := shared(t)
	p := s.newProvider(t, time.Hour)
	path := newPath()
	put(t, s.honest(t), path, "one")
	falseKey := crypt.Must(x509.MarshalPKIXPublicKey(issuer.NewKey("ES256").Private.Public()))
	for name, c := range map[string]struct {
		path string
		lie  behavior
	}{
		"a false key":       {protocol.PathLoginKeys, s.says(http.StatusOK, protocol.Encode([][]byte{falseKey}))},
		"another name":      {protocol.PathLoginTerms, replaces(subject, "some-other")},
		"false stores":      {protocol.PathLoginTerms, edits(func(_ exchange, m *protocol.LoginTerms, _ [][]byte) { clear(m.Stores) })},
		"a bad endorsement": {protocol.PathLoginEndorse, s.says(http.StatusOK, protocol.Encode(make([]byte, 64)))},
		"refusals":          {protocol.PathLogin, s.refuses(dsv.KindDenied, dsv.CodeLoginRefused)},
		"nonsense":          {protocol.PathLogin, s.says(http.StatusOK, protocol.Encode(7))},
		"no answers":        {protocol.PathLogin, unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := p.config()
			cfg.Login.LoggedIn = func(l dsv.Login) {
				signers := len(crypt.Must(auth.ParseSigner("", l.Token.Reveal())).Chain.Endorsements)
				if l.Name != subject || c.path == protocol.PathLoginEndorse && signers != five.K {
					t.Errorf("logged in as %s, with %d endorsements", l.Name, signers)
				}
			}
			wantValue(t, connect(t, cfg, withLiars(t, 2, c.lie, c.path)), path, 1, "one")
		})
	}
}

// The liars name a key that verifies the JWT, and name it so often that their votes would add up to k.
func TestNoProofUnderAKeyOfLiars(t *testing.T) {
	s := shared(t)
	p := s.newProvider(t, time.Hour)
	key := issuer.NewKey("ES256")
	der := crypt.Must(x509.MarshalPKIXPublicKey(key.Private.Public()))
	lie := func(x exchange) e2etest.Reply {
		if x.URL.Path != protocol.PathLoginKeys {
			t.Errorf("the client has sent a proof to %s", x.URL.Path)
		}
		return s.says(http.StatusOK, protocol.Encode([][]byte{der, der, der}))(x)
	}
	c := connect(t, p.config(), withLiars(t, 2, lie, protocol.PathLogin))
	_, err := c.Login(t.Context(), dsv.LoginRequest{JWT: secret(key.Sign(p.claims()))})
	wantReason(t, err, dsv.ReasonKey)
}

func TestANewPassKeepsTheConfirmedConfig(t *testing.T) {
	var confirmed atomic.Bool
	c := connect(t, shared(t).newProvider(t, time.Hour).config(), behavior(func(x exchange) e2etest.Reply {
		if x.URL.Path == protocol.PathConfig && confirmed.Load() {
			return unavailable(x)
		}
		return x.truth()
	}).transport())
	must(t, c.RevokeSelf(t.Context()))
	confirmed.Store(true)
	put(t, c, newPath(), "one")
}

func TestLoginsOfSevenMembersWithoutTheLog(t *testing.T) {
	long.Only(t)
	s := newLargerSite(t, five, 2)
	p := s.newProvider(t, time.Hour)
	path := newPath()
	put(t, connect(t, p.config(), e2e.Transport{}), path, "one")
	must(t, s.StopLog())
	renamed, sameName := issuer.NewKey("ES256"), issuer.NewKey("ES256")
	sameName.ID = renamed.ID
	for _, key := range []*issuer.Key{p.Key(), renamed, sameName} {
		p.SetKeys(key)
		must(t, cluster.Retry(t.Context(), waitTimeout, func() error { // Members pause between two fetches of the keys.
			_, err := connect(t, p.config(), e2e.Transport{}).Get(t.Context(), path, &dsv.ReadOptions{Consistency: dsv.Local})
			return err
		}))
	}
}

func TestRunOutlastsItsPasses(t *testing.T) {
	long.Only(t)
	const ttl = 3 * time.Second
	s := newSite(t, five)
	path := newPath()
	writer := s.honest(t)
	put(t, writer, path, "first")
	// The second program's pass can end only with its signers.
	providers := []provider{s.newProvider(t, ttl), s.newProvider(t, time.Hour)}
	var outputs []string
	for _, p := range providers {
		out := crypt.Must(os.Create(filepath.Join(t.TempDir(), "output")))
		defer out.Close()
		outputs = append(outputs, out.Name())
		cmd := s.Ctl(t.Context(), "run", "--watch", "-n", path.NS.String(), "--", "sh", "-c", "echo has $KEY; exec sleep 600")
		cmd.Env = append(cmd.Env, "DSV_TOKEN_FILE=", "DSV_JWT="+p.jwtFor(audience), "DSV_FINGERPRINT="+s.pinned.Fingerprint)
		cmd.Stdout = out
		cmd.Stderr = out
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		must(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
	}
	await := func(text string) {
		t.Helper()
		for _, name := range outputs {
			must(t, cluster.Retry(t.Context(), 2*waitTimeout, func() error {
				if said := string(crypt.Must(os.ReadFile(name))); !strings.Contains(said, text) {
					return fmt.Errorf("the output lacks %q:\n%s", text, said)
				}
				return nil
			}))
		}
	}
	await("has first")
	time.Sleep(3 * ttl)
	put(t, writer, path, "second")
	await("has second")

	for i := range five.K {
		must(t, s.Node(i).Kill())
		must(t, s.Node(i).Start())
		must(t, s.WaitReady(t.Context(), i))
	}
	put(t, writer, path, "third")
	await("has third")

	for _, p := range providers {
		p.logOut(t)
	}
	await("has logged " + subject + " out")
}
