package endtoend

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/e2etest"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

// applicant takes the steps of a login at one member, with none of the client's checks.
type applicant struct {
	provider
	t      *testing.T
	key    ed25519.PublicKey
	caller *e2etest.Caller
}

func (p provider) newApplicant(t *testing.T) applicant {
	key := e2etest.NewKey()
	a := applicant{p, t, key.Public().(ed25519.PublicKey), e2etest.NewCaller("", key)}
	t.Cleanup(a.caller.Close)
	return a
}

// proved returns a request with a genuine proof.
func (a applicant) proved(text string, boundTo []byte) e2e.Login {
	token, signature, err := jwt.Parse([]byte(text))
	must(a.t, err)
	key := crypt.Must(jwt.ParseKeySet([]byte(a.JWKS()), jwt.UseSignature)).Keys[0]
	return e2e.Login{
		Issuer: a.endToEnd, UnsignedJWT: string(token.Unsigned), Key: key.Fingerprint[:], Pass: boundTo,
		Proof: key.Prove(token, signature, jwt.Context{Cluster: a.site.Config.ClusterID, Pass: boundTo}),
	}
}

func (a applicant) ask(path string, q e2e.Login, answer any) error {
	got, err := a.caller.Send(a.t.Context(), a.site.Endpoint(0)+path, e2e.Encode(q))
	must(a.t, err)
	if got.Status != http.StatusOK {
		var problem dsv.Problem
		must(a.t, json.Unmarshal(got.Body, &problem))
		return problem.AsError(got.Status)
	}
	_, err = e2etest.Decode(got.Body, answer)
	return err
}

func TestAttemptsAtALogin(t *testing.T) {
	p := shared(t).newProvider(t, time.Hour)
	owner, member := p.newApplicant(t), p.newApplicant(t)
	genuine := p.jwtFor(audience)
	first := owner.proved(genuine, owner.key)
	var terms e2e.LoginTerms
	must(t, cluster.Retry(t.Context(), waitTimeout, func() error { return owner.ask(e2e.PathLoginTerms, first, &terms) }))
	passOf := func(a applicant, life time.Duration) []byte {
		pass := crypt.Must(auth.ParsePass(terms.Pass))
		copy(pass.Key[:], a.key)
		pass.ExpiresMicros = time.Now().Add(life).UnixMicro()
		return pass.Bytes()
	}
	second := owner.proved(genuine, passOf(owner, time.Hour))
	must(t, owner.ask(e2e.PathLoginEndorse, second, new([]byte)))

	own := passOf(member, time.Hour)
	withPass := func(q e2e.Login, pass []byte) e2e.Login {
		q.Pass = pass
		return q
	}
	viaOrdinary := member.proved(p.jwtFor("dsv"), own)
	viaOrdinary.Issuer = p.ordinary
	stranger := p.Sign(p.claims().With(issuer.Claims{"sub": "stranger"}))
	elsewhere := p.site.newProvider(t, time.Hour).newApplicant(t)
	const ask, endorse = e2e.PathLoginTerms, e2e.PathLoginEndorse
	for _, c := range []struct {
		name string
		by   applicant
		path string
		q    e2e.Login
		want dsv.Code
	}{
		{"terms for an ordinary JWT", member, ask, member.proved(p.jwtFor("dsv"), member.key), dsv.ReasonAudience},
		{"a pass for an ordinary JWT", member, endorse, member.proved(p.jwtFor("dsv"), own), dsv.ReasonAudience},
		{"the same under the ordinary issuer", member, endorse, viaOrdinary, dsv.ReasonIssuer},
		{"terms for two audiences", member, ask, member.proved(p.jwtFor(audience, "dsv"), member.key), dsv.ReasonAudience},
		{"a pass for two audiences", member, endorse, member.proved(p.jwtFor(audience, "dsv"), own), dsv.ReasonAudience},
		{"a JWT of another end-to-end issuer", member, endorse, elsewhere.proved(elsewhere.jwtFor(audience), own), dsv.ReasonUnknownBinding},
		{"a JWT of another caller", member, endorse, member.proved(stranger, own), dsv.ReasonClaim},
		{"a replay of the first proof", member, ask, first, dsv.ReasonSignature},
		{"a replay of the second proof", member, endorse, second, dsv.ReasonSignature},
		{"the second proof for another key", member, endorse, withPass(second, own), dsv.ReasonSignature},
		{"the first proof and the key of a pass", owner, endorse, withPass(first, passOf(owner, time.Hour/2)), dsv.ReasonSignature},
		{"the second proof and the key of a pass", owner, endorse, withPass(second, passOf(owner, time.Hour/2)), dsv.ReasonSignature},
		{"a longer life", owner, endorse, owner.proved(genuine, passOf(owner, 3*time.Hour)), dsv.ReasonNotYetValid},
		{"a right guess at the terms", member, ask, member.proved(genuine, nil), dsv.ReasonSignature},
		{"a wrong guess at the terms", member, ask, member.proved(stranger, nil), dsv.ReasonSignature},
		{"a wrong guess at the endorsement", member, endorse, withPass(member.proved(stranger, nil), own), dsv.ReasonSignature},
	} {
		t.Run(c.name, func(t *testing.T) {
			var answer error
			must(t, cluster.Retry(t.Context(), waitTimeout, func() error { // The member may still be fetching keys.
				if answer = c.by.ask(c.path, c.q, new(any)); dsv.KindOf(answer) == dsv.KindUnavailable {
					return answer
				}
				return nil
			}))
			wantReason(t, answer, c.want)
		})
	}
}

func TestNoUpdateChangesTheModeOfAnIssuer(t *testing.T) {
	s := shared(t)
	p := s.newProvider(t, time.Hour)
	gateway := s.ordinary(t)
	issuers := crypt.Must(gateway.Policy(t.Context())).Issuers
	for name, other := range map[string]string{p.ordinary: "fresh", p.endToEnd: ""} {
		i := issuers[slices.IndexFunc(issuers, func(i dsv.Issuer) bool { return i.Name == name })]
		i.EndToEnd = !i.EndToEnd
		i.Audience = other
		err := s.PutAdminSetting(t.Context(), gateway, crypt.Must(auth.IssuerSetting(i)))
		if !strings.Contains(fmt.Sprint(err), "and stays so") {
			t.Errorf("the update to %+v gets %v", i, err)
		}
	}
	_, listed, err := gateway.Raw(t.Context(), client.RawRequest{Method: http.MethodGet, Path: "/v1/policy"})
	if !strings.Contains(string(listed), `"kind":"jwt-e2e"`) {
		t.Errorf("an earlier release would take all these issuers for ordinary ones: %s, %v", listed, err)
	}
}

func TestAJWTAtAGatewayIsAFinding(t *testing.T) {
	s := shared(t)
	p := s.newProvider(t, time.Hour)
	gateway := s.ordinary(t)
	send := func(name, text string) {
		body := crypt.Must(json.Marshal(map[string]string{"issuer": name, "jwt": text}))
		_, _, err := gateway.Raw(t.Context(), client.RawRequest{Method: http.MethodPost, Path: "/v1/login", Body: body})
		wantReason(t, err, dsv.ReasonAudience)
	}
	shows := func(want bool) error {
		status, err := gateway.Status(t.Context())
		if has := strings.Contains(string(crypt.Must(json.Marshal(status))), "--issuer "+p.endToEnd); has != want {
			return errors.Join(err, fmt.Errorf("status has the finding: %v", has))
		}
		return err
	}
	send("", issuer.NewKey("ES256").Sign(p.claims()))
	send("", p.Sign(p.claims().With(issuer.Claims{"sub": "stranger"})))
	if _, err := gateway.Login(t.Context(), dsv.LoginRequest{JWT: secret(p.jwtFor(audience))}); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("a client without a fingerprint gets %v, want its own refusal", err)
	}
	must(t, shows(false))

	seen := p.jwtFor(audience)
	must(t, cluster.Retry(t.Context(), waitTimeout, func() error {
		for _, name := range []string{"", p.ordinary, p.endToEnd, "unknown"} {
			send(name, seen)
		}
		return shows(true)
	}))
	p.logOut(t)
	must(t, cluster.Retry(t.Context(), waitTimeout, func() error {
		if _, err := p.login(t, seen); !strings.Contains(fmt.Sprint(err), "has logged") {
			return fmt.Errorf("after the logout, the JWT gets %v", err)
		}
		return shows(false)
	}))
}
