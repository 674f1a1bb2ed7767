package vaultpolicy

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

// addJWTRoles gives the server roles that can be imported, and one for each reason why others cannot.
func addJWTRoles(bao openBao, provider *issuer.Issuer) {
	alias := bao.enable("ci", "jwt", object{
		"oidc_discovery_url": provider.URL, "oidc_discovery_ca_pem": provider.CA, "default_role": "plain", "jwt_supported_algs": "RS256",
	})
	bao.policy("team", allow("secret/data/{{"+alias+".metadata.team}}/*", "read"))
	bao.post("sys/policies/acl/passing", object{"policy": allow("secret/data/*", "read"), "ttl": "1h"})
	for name, fields := range map[string]object{
		"plain":    {"token_ttl": "10m", "token_max_ttl": "2h", "bound_claims": object{"n": 12345678901, "ok": true, "x": "!y"}},
		"joint":    {"token_policies": "all,no-prod,missing", "token_period": "1h"},
		"batch":    {"token_type": "batch", "token_ttl": "5m"},
		"team":     {"token_policies": "team", "claim_mappings": object{"/org/team": "team"}},
		"cidr":     {"token_bound_cidrs": "192.0.2.0/24"},
		"uses":     {"token_num_uses": 1},
		"star":     {"bound_subject": "repo:acme/*"},
		"stranger": {"bound_subject": ""},
		"passing":  {"token_policies": "passing"},
		"grouped":  {"groups_claim": "teams", "token_type": "batch", "token_ttl": "5m"},
		"anygroup": {"groups_claim": "groups", "bound_subject": ""},
		"escape":   {"bound_claims": object{"x": `\!y`}},
		"pointer":  {"user_claim": "/a/b"},
		"twice":    {"bound_claims": object{"sub": "other"}},
		"empty":    {"bound_claims": object{"x": []string{}}},
	} {
		role := object{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "v", "bound_subject": "job", "token_policies": "all"}
		maps.Copy(role, fields)
		bao.post("auth/ci/role/"+name, role)
	}
}

func TestLoginsOnOpenBao(t *testing.T) {
	bao := startOpenBao(t)
	provider := issuer.Start(t)
	bao.policy("all", allow("secret/data/*", "read"))
	bao.policy("no-prod", allow("secret/data/prod/*", "deny"))
	addJWTRoles(bao, provider)
	alias := bao.enable("k8s", "kubernetes",
		object{"kubernetes_host": provider.URL, "kubernetes_ca_cert": provider.CA, "disable_local_ca_jwt": true})
	bao.policy("pod", allow("secret/data/apps/{{"+alias+".metadata.service_account_namespace}}/*", "read"))
	bao.post("auth/k8s/role/web", object{
		"bound_service_account_names": "web", "bound_service_account_namespaces": "*", "policies": "pod", "ttl": "1h",
	})
	bao.post("sys/auth/approle", object{"type": "approle"})
	bao.post("identity/group", object{"name": "interns", "policies": "no-prod"})

	source, err := bao.read()
	check(t, err)
	result, err := Translate(source, Options{})
	check(t, err)
	wantReport(t, result, "give --issuer-url k8s=URL")

	result, err = Translate(source, Options{IssuerURLs: map[string]string{"k8s": "https://pods.example"}})
	check(t, err)
	wantRules(t, result, "all.no-prod", "secret except secret/prod=read")
	wantRules(t, result, "team", "secret/{team}=read")
	wantRules(t, result, "pod", "secret/apps/{service_account_namespace}=read")
	wantReport(t, result, "auth/approle: ", "role/cidr: it binds", "role/uses: it has", "role/star: the *", "would admit strangers",
		"role/passing: its policies grant no", "group interns: no binding", "binding ci/plain: Vault restricts", `Extra access "kubernetes"`)
	wantReport(t, result, `Extra access "default-role"`, "role plain, or they may also get batch, grouped, joint, team", "jwt_supported_algs",
		`role/escape: the \!`, "role/pointer: its user_claim", "role/twice: ", "role/empty: ", "role/anygroup: ")

	want := map[string]string{
		"ci/plain":   "[all] [v] map[n:[12345678901] ok:[true] sub:[job] x:[!y]] map[] 10m0s 2h0m0s 0s",
		"ci/joint":   "[all.no-prod] [v] map[sub:[job]] map[] 0s 0s 1h0m0s",
		"ci/batch":   "[all] [v] map[sub:[job]] map[] 5m0s 0s 0s",
		"ci/grouped": "[all] [v] map[sub:[job] teams:[*]] map[] 5m0s 0s 0s",
		"ci/team":    "[team] [v] map[sub:[job]] map[team:/org/team] 24h0m0s 768h0m0s 0s",
		"k8s/web": "[pod] [https://pods.example] map[/kubernetes.io/namespace:[*] /kubernetes.io/serviceaccount/name:[web]] " +
			"map[service_account_namespace:/kubernetes.io/namespace] 1h0m0s 768h0m0s 0s",
	}
	got := map[string]string{}
	items := readBack(t, result)
	for path, spec := range result.File.Bindings {
		b := items["binding "+path].(dsv.Binding)
		got[path] = fmt.Sprint(b.Roles, b.Audiences, b.Claims, b.Variables, spec.TTL, spec.MaxTTL, spec.Period)
	}
	if !maps.Equal(got, want) {
		t.Errorf("bindings:\n got %q\nwant %q", got, want)
	}
	if i := items["issuer ci"].(dsv.Issuer); i.Issuer != provider.URL || i.CA != strings.TrimSpace(provider.CA) {
		t.Errorf("issuer: %+v", i)
	}

	bao.policy("partial", allow("*", "read list")+allow("sys/policies/acl/no-prod", "deny"))
	bao.token = bao.post("auth/token/create", object{"policies": []string{"partial"}}).Auth["client_token"].(string)
	if _, err := bao.read(); dsv.KindOf(err) != dsv.KindDenied || !strings.Contains(err.Error(), "no-prod") {
		t.Errorf("with a policy that the token may not read: %v", err)
	}
}

func TestAppRolesOnOpenBao(t *testing.T) {
	bao := startOpenBao(t)
	bao.policy("all", allow("secret/data/*", "read"))
	bao.policy("no-prod", allow("secret/data/prod/*", "deny"))
	bao.post("sys/auth/approle", object{"type": "approle"})
	bao.post("sys/auth/eu", object{"type": "approle"})
	bao.post("auth/approle/role/build", object{"token_policies": "all,no-prod", "secret_id_ttl": "48h", "secret_id_num_uses": 1})
	bao.post("auth/approle/role/eu-web", object{"policies": "all", "token_ttl": "5m"})
	bao.post("auth/approle/role/idle", object{"token_policies": "no-prod"})
	bao.post("auth/eu/role/web", object{
		"token_policies": "all", "secret_id_ttl": "90m", "bind_secret_id": false, "secret_id_bound_cidrs": "192.0.2.0/24",
	})
	imported := func() *Result {
		source, err := bao.read()
		check(t, err)
		result, err := Translate(source, Options{})
		check(t, err)
		return result
	}

	result := imported()
	wantRules(t, result, "all.no-prod", "secret except secret/prod=read")
	wantReport(t, result,
		"role/build: dsvctl token create build --role all.no-prod --ttl 2d --out build.token\n",
		"role/eu-web: dsvctl token create eu-web --role all --ttl 0d ",
		"role/web: dsvctl token create eu-web-2 --role all --ttl 1h30m0s ",
		"role/idle: no token", "role/build: Vault limits", "role/eu-web: its lifetimes", "role/web: Vault binds", "role/web: its clients")

	bao.policy("partial", allow("*", "read list")+allow("auth/eu/*", "deny"))
	bao.token = bao.post("auth/token/create", object{"policies": []string{"partial"}}).Auth["client_token"].(string)
	wantReport(t, imported(), "auth/eu: its AppRoles each need a token, but cannot be read", "token create build")
}
