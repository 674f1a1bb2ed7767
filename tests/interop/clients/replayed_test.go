package clients

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/dsvault/dsv/tests/kit/issuer"
)

// External Secrets, vault-action and GitLab's runner do not run here. These tests make the calls that they make,
// and check the fields that they read.

func (l loginSite) login(t *testing.T, method, mount, role, jwt string, headers ...string) answer {
	return l.with("").call(t, method, "auth/"+mount+"/login", fmt.Sprintf(`{"role":%q,"jwt":%q}`, role, jwt), headers...)
}

// externalSecrets reconciles twice. Each call reaches another node, as it may behind a Service.
func (l loginSite) externalSecrets(t *testing.T) {
	const fromGo = "X-Vault-Request: true"
	for range 2 {
		login := l.login(t, "PUT", "kubernetes", "web", l.credentials["POD_JWT"], fromGo)
		login.want(t, "status=200", `auth.metadata.role="web"`, `auth.metadata.service_account_namespace="shop"`)
		at := func(node int) server {
			s := l.with(login.text("auth.client_token"))
			s.addr = l.cluster.Endpoint(node)
			return s
		}
		at(1).must(t, "GET", "sys/mounts/secret", "", fromGo).want(t, `data.options.version="2"`)
		at(2).must(t, "GET", "secret/data/shop/api", "", fromGo, "X-Vault-Inconsistent: forward-active-node").
			want(t, `data.data.key="k1"`)
		at(3).call(t, "GET", "secret/data/shop/missing", "", fromGo).want(t, "status=404", "errors=[]")
		at(4).must(t, "GET", "secret/metadata/shop/?list=true", "", fromGo).want(t, `data.keys.0="api"`)
		at(0).must(t, "GET", "secret/metadata/shop/api", "", fromGo).want(t, "data.custom_metadata=null")

		self := at(1).must(t, "GET", "auth/token/lookup-self", "", fromGo)
		self.want(t, `data.type="service"`)
		if ttl, _ := strconv.Atoi(self["data.ttl"]); ttl < 60 || self.text("data.expire_time") == "" {
			t.Errorf("it would take the token for expired: ttl %s, expire_time %s", self["data.ttl"], self["data.expire_time"])
		}
		at(2).must(t, "PUT", "auth/token/revoke-self", "", fromGo).want(t, "status=204")
		at(2).call(t, "GET", "secret/data/shop/api", "", fromGo).want(t, "status=403")
	}
}

// refusedPods checks the refusals of the method kubernetes, for which OpenBao would need an API server.
func (l loginSite) refusedPods(t *testing.T) {
	l.login(t, "PUT", "kubernetes", "web", l.issuer.Sign(pod("shop", "other"))).
		want(t, "status=403", `errors.0="service account name not authorized"`)
	l.login(t, "PUT", "kubernetes", "web", l.issuer.Sign(pod("other", "web"))).want(t, "status=403")
	l.login(t, "PUT", "kubernetes", "web", "no JWT").want(t, "status=403", `errors.0="permission denied"`)
	l.login(t, "PUT", "kubernetes", "web", "").want(t, "status=400", `errors.0="missing jwt"`)
	l.login(t, "PUT", "kubernetes", "x", l.credentials["POD_JWT"]).want(t, "status=400", `errors.0="invalid role name \"x\""`)
}

func (l loginSite) vaultAction(t *testing.T) {
	const emptyNamespace = "X-Vault-Namespace:"
	l.bind(t, "github/deploy --repository acme/shop --branch main")
	jwt := l.issuer.Sign(issuer.Claims{
		"aud": "dsv", "sub": "repo:acme/shop:ref:refs/heads/main", "repository": "acme/shop",
		"ref": "refs/heads/main", "ref_type": "branch", "event_name": "push",
	})
	login := l.login(t, "POST", "github", "deploy", jwt, emptyNamespace, "Content-Type: application/json")
	login.want(t, "status=200")
	l.with(login.text("auth.client_token")).must(t, "GET", "secret/data/shop/api", "", emptyNamespace).
		want(t, `data.data.key="k1"`)
}

// gitLab logs in once for each secret of a job, always with the same JWT.
func (l loginSite) gitLab(t *testing.T) {
	l.bind(t, "gitlab/deploy --project acme/shop --branch main")
	jwt := l.issuer.Sign(issuer.Claims{
		"aud": "dsv", "sub": "project_path:acme/shop:ref_type:branch:ref:main", "project_path": "acme/shop",
		"ref": "main", "ref_type": "branch", "ref_protected": "true", "pipeline_source": "push", "runner_id": 7,
	})
	for range 3 {
		l.with("").must(t, "GET", "sys/health?sealedcode=299&uninitcode=299", "").want(t, "initialized=true", "sealed=false")
		login := l.login(t, "PUT", "gitlab", "deploy", jwt)
		login.want(t, "status=200")
		l.with(login.text("auth.client_token")).must(t, "GET", "secret/data/shop/api", "").want(t, `data.data.key="k1"`)
	}
}
