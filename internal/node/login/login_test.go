package login_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func TestAPassWorksEverywhereUntilItExpires(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		l := w.login(2)
		if l.Name != subject || l.Role != "deploy" || l.TTL != 120 || !regexp.MustCompile(`^login:[a-z2-7]{26}$`).MatchString(l.Caller) {
			t.Errorf("%+v", l)
		}
		w.works(l.Token)
		_, err := w.write(w.Nodes[0].As(l.Token), core.Path("shop/prod", "K"), "")
		w.wantKind(err, dsv.KindDenied)

		time.Sleep(time.Until(l.Expires.Time) - time.Microsecond)
		renewed := w.Nodes[0].As(l.Token).Describe()
		if renewed.TTL != 1 || renewed.Expires != l.Expires || renewed.Accessor != l.Accessor {
			t.Errorf("renewed in the last second: %+v", renewed)
		}
		last := w.child(l.Token, time.Hour)
		time.Sleep(time.Microsecond)
		w.wantRefused(l.Token, dsv.KindUnauthenticated)
		w.wantRefused(last.Token, dsv.KindUnauthenticated)
	})
}

func TestTheCallerOutlivesItsPasses(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		n, path := w.Nodes[0], core.Path("shop/dev", "NEW")
		first, second := w.login(0), w.child(w.login(1).Token, 0)
		for _, l := range []dsv.Login{first, second} {
			_, err := w.write(n.As(l.Token), path, "one idempotency key")
			w.Must(err)
		}
		other, err := w.tryAs(0, "", "", w.issuer.Sign(job.With(issuer.Claims{"sub": "repo:acme/../*"})))
		w.Must(err)
		_, err = w.write(n.As(other.Token), path, "one idempotency key")
		w.wantKind(err, dsv.KindConflict)
		if n.As(other.Token).Caller.Account != n.As(second.Token).Caller.Account {
			t.Error("two callers of one binding have limits of their own")
		}

		w.set(auth.Deletion(auth.BindingType, w.policy().Bindings()[0].ID), nil)
		w.restart(4, (*core.Node).Crash)
		history, err := w.Nodes[4].Gateway.Secrets.History(t.Context(), w.Nodes[4].Session(), path, dsv.ReadOptions{})
		w.Must(err)
		if len(history.Versions) != 1 || history.Versions[0].Author != first.Caller || history.Authors[first.Caller] != subject {
			t.Errorf("%+v", history)
		}
	})
}

func TestClaims(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.bind("ci", "exact", map[string][]string{"sub": {subject}, "runner.id": {"7"}})
		now := time.Now().Unix()
		for _, tt := range []struct {
			binding, claim string
			value          any
			want           dsv.Code
		}{
			{"shop", "aud", []string{"other", "dsv"}, ""},
			{"shop", "aud", nil, dsv.ReasonAudience},
			{"shop", "aud", "", dsv.ReasonAudience},
			{"shop", "aud", []string{}, dsv.ReasonAudience},
			{"shop", "aud", "dsv2", dsv.ReasonAudience},
			{"shop", "iss", w.issuer.URL + "/", dsv.ReasonIssuer},
			{"shop", "iss", []string{w.issuer.URL}, dsv.ReasonIssuer},
			{"shop", "iss", nil, dsv.ReasonIssuer},
			{"shop", "exp", nil, dsv.ReasonClaimMissing},
			{"shop", "exp", now - 30, ""},
			{"shop", "exp", now - 60, dsv.ReasonExpired},
			{"shop", "nbf", now + 90, dsv.ReasonNotYetValid},
			{"shop", "sub", "repo:acme-other/x:pull_request", dsv.ReasonClaim},
			{"shop", "sub", "repo:acme/\x1b[2J", dsv.ReasonClaim},
			{"shop", "sub", nil, dsv.ReasonClaimMissing},
			{"shop", "ref_protected", "true", ""},
			{"shop", "ref_protected", []any{false, true}, ""},
			{"shop", "ref_protected", false, dsv.ReasonClaim},
			{"shop", "ref_protected", 1, dsv.ReasonClaim},
			{"exact", "runner.id", 7, ""},
			{"exact", "runner.id", 7.5, dsv.ReasonClaim},
			{"exact", "runner", map[string]int{"id": 7}, dsv.ReasonClaimMissing},
			{"", "runner.id", 7, ""},
			{"", "runner.id", 8, ""},
			{"none", "aud", "dsv", dsv.ReasonUnknownBinding},
		} {
			jwt := w.issuer.Sign(job.With(issuer.Claims{tt.claim: tt.value}))
			_, err := w.tryAs(0, "ci", tt.binding, jwt+"\n")
			w.wantReason(fmt.Sprint(tt), err, tt.want)
			said, _ := json.Marshal(err)
			for _, hidden := range append(strings.Split(jwt, ".")[1:], "acme/*") {
				if strings.Contains(string(said), hidden) {
					t.Errorf("%v: the refusal has %.20s", tt, hidden)
				}
			}
		}

		tag := job.With(issuer.Claims{"sub": "repo:acme/shop:ref:refs/tags/main", "runner.id": 7})
		_, err := w.tryAs(0, "ci", "exact", w.issuer.Sign(tag))
		w.wantReason("a tag with a branch's name", err, dsv.ReasonClaim)

		err = w.try(w.issuer.Sign(job.With(issuer.Claims{"exp": 1, "aud": "vault", "sub": "stranger"})))
		if faults := dsv.AsError(err).Faults; len(faults) != 3 || !strings.Contains(faults[1].Detail, `ci/shop: claim "aud" is "vault"`) {
			t.Errorf("want all reasons of the closest binding: %+v", faults)
		}
	})
}

func TestOnlyTheIssuersKeysCount(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		generation, foreign := issuer.NewKey("ES256"), issuer.NewKey("ES256")
		rsa := w.issuer.Key()
		w.issuer.SetKeys(generation, rsa)
		w.paste("other", dsv.IssuerJWT, "other", foreign)
		claims := job.With(issuer.Claims{"iss": w.issuer.URL})
		w.wantReason("its own", w.try(generation.Sign(claims)), "")
		w.wantReason("another issuer's", w.try(foreign.Sign(claims)), dsv.ReasonKey)

		w.issuer.Mux.HandleFunc("/foreign", func(http.ResponseWriter, *http.Request) { t.Error("an address of the JWT was fetched") })
		foreign.Header = map[jose.HeaderKey]any{
			"jku": w.issuer.URL + "/foreign",
			"x5u": w.issuer.URL + "/foreign",
			"jwk": jose.JSONWebKey{Key: foreign.Private.Public()},
		}
		for id, want := range map[string]dsv.Code{generation.ID: dsv.ReasonSignature, "": dsv.ReasonSignature, rsa.ID: dsv.ReasonKey} {
			foreign.ID = id
			_, err := w.tryAs(0, "ci", "no such binding", foreign.Sign(claims))
			w.wantReason("a key in the header", err, want)
		}
		_, err := w.tryAs(0, "none", "", "")
		w.wantReason("no such issuer", err, dsv.ReasonUnknownIssuer)
		w.wantReason("no such iss", w.try(generation.Sign(job)), dsv.ReasonUnknownIssuer)
	})
}

func TestKubernetesClustersWithOneIss(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		const iss, account = "kubernetes/default", "system:serviceaccount:shop:web"
		pod := issuer.Claims{"iss": iss, "aud": []string{"dsv"}, "sub": account,
			"kubernetes.io": issuer.Claims{"namespace": "shop", "serviceaccount": issuer.Claims{"name": "web"}}}
		keys := map[string]*issuer.Key{"east": issuer.NewKey("ES256"), "west": issuer.NewKey("ES384")}
		for name, key := range keys {
			w.paste(name, dsv.IssuerKubernetes, iss, key)
			w.bind(name, "web", map[string][]string{"sub": {account}})
		}
		for name, key := range keys {
			l, err := w.tryAs(0, "", "", key.Sign(pod))
			if err != nil || l.Issuer != name || l.Metadata["service_account_name"] != "web" {
				t.Errorf("%s: %+v, %v", name, l, err)
			}
		}
		old := pod.With(issuer.Claims{"iat": time.Now().Add(-3 * time.Hour).Unix()})
		w.wantReason("a deleted pod's", w.try(keys["east"].Sign(old)), dsv.ReasonTooOld)
	})
}

func TestSPIFFE(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		key, ca, foreign := issuer.NewKey("ES256"), issuer.NewKey("ES256"), issuer.NewKey("ES256")
		key.Use, ca.Use, foreign.Use = "jwt-svid", "x509-svid", "jwt-svid"
		w.paste("spire", dsv.IssuerSPIFFE, "example.org", key, ca)
		w.paste("partner", dsv.IssuerSPIFFE, "example.com", foreign)
		w.bind("spire", "web", map[string][]string{"sub": {"spiffe://example.org/shop/*"}})
		key.ID = ""
		for _, tt := range []struct {
			key  *issuer.Key
			id   string
			want dsv.Code
		}{
			{key, "spiffe://example.org/shop/web", ""},
			{ca, "spiffe://example.org/shop/web", dsv.ReasonKey},
			{foreign, "spiffe://example.org/shop/web", dsv.ReasonKey},
			{key, "spiffe://example.com/shop/web", dsv.ReasonIssuer},
			{key, "spiffe://example.org.test/shop/web", dsv.ReasonIssuer},
			{key, "spiffe://example.org/shop/../admin", dsv.ReasonIssuer},
		} {
			_, err := w.tryAs(0, "spire", "", tt.key.Sign(issuer.Claims{"sub": tt.id, "aud": "dsv", "iat": nil}))
			w.wantReason(tt.id, err, tt.want)
		}
	})
}

func TestRightsFollowTheRole(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		l := w.login(0)
		w.works(l.Token)
		w.setRole("list")
		w.wantKind(w.read(w.Nodes[0], l.Token), dsv.KindDenied)
		w.wantKind(w.queryHolder(1, w.signer(l.Token)), dsv.KindDenied)
		w.setRole("read")
		w.works(l.Token)
	})
}

func TestSettingsRevokePasses(t *testing.T) {
	for name, change := range map[string]func(*world){
		"binding changed": func(w *world) { w.set(auth.BindingSetting(w.policy().Bindings()[0].Describe(w.policy()))) },
		"issuer changed":  func(w *world) { w.set(auth.IssuerSetting(*w.policy().Issuers()[0])) },
		"issuer deleted":  func(w *world) { w.set(auth.Deletion(auth.IssuerType, w.policy().Issuers()[0].ID), nil) },
		"binding made again": func(w *world) {
			w.set(auth.Deletion(auth.BindingType, w.policy().Bindings()[0].ID), nil)
			w.bind("ci", "shop", map[string][]string{"sub": {subject}})
		},
		"role made again": func(w *world) {
			w.set(auth.Deletion(auth.RoleType, w.policy().Roles()[0].ID), nil)
			w.setRole("read")
			w.wantReason("a new login", w.try(w.issuer.Sign(job)), dsv.ReasonUnknownBinding)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, func(t *testing.T, w *world) {
				l := w.login(0)
				child := w.child(l.Token, 0)
				w.works(child.Token)
				change(w)
				w.wantRefused(l.Token, dsv.KindUnauthenticated)
				w.wantRefused(child.Token, dsv.KindUnauthenticated)
			})
		})
	}
}
