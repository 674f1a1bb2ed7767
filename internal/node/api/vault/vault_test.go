package vault_test

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/api/vault"
	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

const (
	namespace = "X-Vault-Namespace"
	anyData   = ` {"data":{"a":1}}`
)

// TestOnACluster checks what is DSV's own. tests/interop/clients compares the rest with OpenBao.
func TestOnACluster(t *testing.T) {
	long.Slow(t)
	u := startCluster(t)
	for name, test := range map[string]func(*testing.T, user){
		"one secret, two APIs": testTwoAPIs,
		"plain stays plain":    testPlainStaysPlain,
		"names":                testNames,
		"reserved names":       testReservedNames,
		"bad input":            testBadInput,
		"verbs":                testVerbs,
		"partial rights":       testPartialRights,
		"concurrent patches":   testConcurrentPatches,
		"paging":               testPaging,
		"large folders":        testLargeFolders,
		"versions and expiry":  testVersionsAndExpiry,
		"child tokens":         testChildTokens,
	} {
		t.Run(name, func(t *testing.T) { test(t, u) })
	}
}

func testTwoAPIs(t *testing.T, u user) {
	const entry = `{"z":12345678901234567890,"a":[1.10,1e400],"s":"<\u00e9>"}`
	u.want(t, `PUT two/data/a/db {"data":`+entry+`}`, 200, `"version":1`)
	u.want(t, "GET two/data/a/db", 200, `"data":{"data":`+entry)
	found, err := u.native.Get(t.Context(), apitest.MustPath(t, "two/a", "db"), nil)
	if err != nil || string(found.Value.Reveal()) != entry || !found.JSON {
		t.Errorf("natively: %s, marked %v, %v", found.Value.Reveal(), found.JSON, err)
	}
	for value, want := range map[string]string{
		"a\"\n":   `{"value":"a\"\n"}`,
		"":        `{"value":""}`,
		`{"a":1}`: `{"value":"{\"a\":1}"}`,
		"\xff":    `{"value_base64":"/w=="}`,
	} {
		_, err := u.native.Put(t.Context(), apitest.MustPath(t, "two", "plain"), dsv.SecretOf([]byte(value)), nil)
		check(t, err)
		u.want(t, "GET two/data/plain", 200, `"data":{"data":`+want)
	}
}

func testNames(t *testing.T, u user) {
	u.want(t, "PUT my%20kv/data/%C3%A9/.a:%25"+anyData, 200, "")
	_, err := u.native.Get(t.Context(), apitest.MustPath(t, "my%20kv/%C3%A9", "%2Ea%3A%25"), nil)
	check(t, err)
	u.limited(t, "my%20kv/%C3%A9", auth.List).want(t, "SCAN my%20kv/metadata", 200, `["é/.a:%"]`)

	name := strings.Repeat("n", dsv.MaxName)
	deepest := strings.Repeat("d/", dsv.MaxDepth-1)
	longest := name + "/" + name + "/x/"
	for _, path := range []string{deepest + "k", longest + name, "%00%0A%FF"} {
		u.want(t, "PUT names/data/"+path+anyData, 200, "")
		u.want(t, "GET names/data/"+path, 200, `{"a":1}`)
	}
	u.want(t, "PUT names/data/"+deepest+"d/k"+anyData, 400, "more than 32 segments")
	u.want(t, "PUT names/data/"+longest+"x/k"+anyData, 400, "longer than 519")
	u.want(t, "PUT names/data/"+name+"n"+anyData, 400, "last segment is longer than 255")
	u.want(t, "GET kv/data/k", 400, "relative", namespace, "a/..")
	u.want(t, "GET kv/data/k", 400, "twice", namespace, "a", namespace, "b")
}

func testReservedNames(t *testing.T, u user) {
	bearer := []string{"Authorization", "Bearer " + u.token}
	for _, first := range []string{"ns", "sys", "auth", "cluster"} {
		u.want(t, "PUT kv/data/k"+anyData, 200, "", namespace, first)
		u.want(t, "PUT data/k"+anyData, 200, "", namespace, first)
		u.with("").want(t, "GET ns/"+first+"%2Fkv/secrets/k", 200, `"key":"k"`, bearer...)
		u.with("").want(t, "GET ns/"+first+"/secrets/k", 200, `"key":"k"`, bearer...)
	}
	u.want(t, "GET cluster/data/k", 200, `{"a":1}`)
	u.want(t, "GET sys/data/k", 405, "unsupported")
	u.with("").want(t, "GET ns/data/secrets/k", 404, `"code":"not_found"`, bearer...)
	for _, path := range []string{"ns/a/data/k", "unknown"} {
		u.with("").want(t, "GET "+path, 400, `"code":"no_route"`, bearer...)
	}
}

func testBadInput(t *testing.T, u user) {
	largest := strings.Repeat("x", dsv.MaxValue-len(`{"a":""}`))
	u.want(t, `PUT bad/data/k {"data":{"a":"`+largest+`"}}`, 200, "")
	u.want(t, `PUT bad/data/k {"data":{"a":"x`+largest+`"}}`, 413, "data is larger")
	u.want(t, `PATCH bad/data/k {"data":{"b":1}}`, 413, "data is larger")
	u.want(t, `PUT bad/data/k `+largest+largest, 413, "request is larger")
	for _, body := range []string{`{"data":{"a":hunter2}}`, `{"data":"hunter2"}`, `{"data":{}}hunter2`,
		"{\"data\":{\"a\":\"hunter2\xff\"}}", strings.Repeat(`{"data":`, 20_000)} {
		if text := u.want(t, "PUT bad/data/k "+body, 400, "errors"); strings.Contains(text, "hunter2") {
			t.Errorf("an error quotes the body: %s", text)
		}
	}
	for _, setting := range []string{`"max_versions":-1`, `"max_versions":1.5`, `"cas_required":"perhaps"`,
		`"delete_version_after":"9999999d"`, `"delete_version_after":"500ms"`, `"custom_metadata":{"a":{}}`} {
		u.want(t, "PUT bad/metadata/k {"+setting+"}", 400, "errors")
	}
	u.want(t, "PUT bad/data/k"+anyData, 400, "wrapping", "X-Vault-Wrap-TTL", "1m")
	u.want(t, "GET bad/metadata/k", 200, `"current_metadata_version":0,"current_version":1`)
	u.want(t, "GET database/creds/app", 405, "only the KV engine")
	u.want(t, "PUT transit/keys/k/config "+`{"exportable":true}`, 400, "only the KV engine")
	u.want(t, "DELETE sys/mounts/bad", 400, "not an enabled mount")
}

func testVerbs(t *testing.T, u user) {
	const versions = ` {"versions":[1]}`
	outsider := u.limited(t, "other", auth.AllVerbs)
	u.want(t, "PUT verbs/data/k"+anyData, 200, "")
	for _, tt := range []struct {
		verbs    auth.Verb
		requests []string
	}{
		{auth.Read, []string{"GET verbs/data/k", "GET verbs/subkeys/k"}},
		{auth.Create, []string{"PUT verbs/data/new" + anyData}},
		{auth.Update, []string{"PUT verbs/data/k" + anyData, `PUT verbs/metadata/k {"custom_metadata":{"a":"b"}}`}},
		{auth.Read | auth.Update, []string{"PATCH verbs/data/k" + anyData}},
		{auth.History, []string{"GET verbs/metadata/k"}},
		{auth.List, []string{"LIST verbs/metadata", "SCAN verbs/metadata"}},
		{auth.List | auth.History, []string{"LIST verbs/detailed-metadata"}},
		{auth.Delete, []string{"DELETE verbs/data/k", "PUT verbs/delete/k" + versions}},
		{auth.Undelete, []string{"PUT verbs/undelete/k" + versions}},
		{auth.Update | auth.Destroy, []string{`PUT verbs/config {"max_versions":9}`, `PUT verbs/metadata/k {"max_versions":8}`}},
		{auth.Destroy, []string{"PUT verbs/destroy/k" + versions, "DELETE verbs/metadata/k"}},
	} {
		refused := []user{outsider, u.with(""), u.with(u.admin), u.with(strings.TrimPrefix(u.admin, dsv.AdminPrefix))}
		for verb := auth.Create; verb <= auth.Destroy; verb <<= 1 {
			if tt.verbs.Has(verb) {
				refused = append(refused, u.limited(t, "verbs", auth.AllVerbs&^verb))
			}
		}
		allowed := u.limited(t, "verbs", tt.verbs)
		for _, request := range tt.requests {
			for _, caller := range refused {
				caller.want(t, request, 403, "permission denied")
			}
			if status, body := allowed.call(t, request); status/100 != 2 {
				t.Errorf("%s with %v: %d %s", request, tt.verbs, status, body)
			}
		}
	}
}

func testPartialRights(t *testing.T, u user) {
	for _, path := range []string{"top", "a/b/k", "a/hidden", "a/bb/k", "c/k"} {
		u.want(t, "PUT part/data/"+path+anyData, 200, "")
	}
	app := u.limited(t, "part/a/b", auth.List|auth.Read|auth.Update)
	app.want(t, "LIST part/metadata", 200, `["a/"]`)
	app.want(t, "LIST part/metadata/a", 200, `["b/"]`)
	app.want(t, "SCAN part/metadata", 200, `["a/b/k"]`)
	app.want(t, "LIST part/metadata/c", 403, "")
	app.want(t, "GET sys/internal/ui/mounts/part/a/b/k", 200, `"path":"part/"`)
	app.want(t, `POST sys/capabilities-self {"path":"part/data/a/b/k"}`, 200, `["patch","read","update"]`)
	app.want(t, `POST sys/capabilities-self {"path":"part/metadata/"}`, 200, `["list","scan"]`)
	for _, caller := range []user{app, u.limited(t, "part/c", auth.Create)} {
		if mounts := caller.want(t, "GET sys/internal/ui/mounts", 200, `"part/"`); strings.Count(mounts, `"kv"`) != 1 {
			t.Errorf("other mounts are shown: %s", mounts)
		}
	}
}

func testConcurrentPatches(t *testing.T, u user) {
	const writers = 8
	u.want(t, "PUT patches/data/k"+anyData, 200, "")
	var group sync.WaitGroup
	for i := range writers {
		group.Go(func() {
			for status := 429; status == 429; {
				status, _ = u.call(t, fmt.Sprintf(`PATCH patches/data/k {"data":{"w%d":"set"}}`, i))
			}
		})
	}
	group.Wait()
	if body := u.want(t, "GET patches/data/k", 200, fmt.Sprint(`"version":`, writers+1)); strings.Count(body, `"set"`) != writers {
		t.Errorf("a patch is lost: %s", body)
	}
}

func testPaging(t *testing.T, u user) {
	paths := []string{".a", "a", "a b/c", "a-b", "a/a", "a/b/c", "a/c", "a0", "b/c/d/e", "~", "é/x"}
	for _, path := range paths {
		u.want(t, "PUT pages/data/"+url.PathEscape(path)+anyData, 200, "")
	}
	names := []string{".a", "a", "a b/", "a-b", "a/", "a0", "b/", "~", "é/"}
	for method, all := range map[string][]string{"SCAN": paths, "LIST": names} {
		for _, limit := range []int{1, 2, 5, 100} {
			first := fmt.Sprintf("%s pages/metadata?limit=%d&after=", method, limit)
			request := first
			for want := range slices.Chunk(all, limit) {
				if got := decode(t, u.want(t, request, 200, "")).Data.Keys; !slices.Equal(got, want) {
					t.Errorf("%s: %q, want %q", request, got, want)
				}
				request = first + url.QueryEscape(want[len(want)-1])
			}
			if method == "LIST" {
				u.want(t, request, 404, `{"errors":[]}`)
			} else {
				u.want(t, request, 200, `"data":{}`)
			}
		}
	}
}

// A listing is complete even where the gateway needs several pages for it.
func testLargeFolders(t *testing.T, u user) {
	long.Only(t)
	const writers, each = 16, dsv.MaxList/16 + 1
	// Nodes refuse writes while the broker stalls for a second, so the fill retries a 503, as Vault's clients do.
	put := func(name string) {
		err := cluster.Retry(t.Context(), long.Timeout, func() error {
			status, body := u.call(t, "PUT large/data/"+name+anyData)
			if status == 503 {
				return errors.New(body)
			}
			if status != 200 {
				t.Errorf("PUT %s: %d %s", name, status, body)
			}
			return nil
		})
		if err != nil {
			t.Errorf("PUT %s: %v", name, err)
		}
	}
	var group sync.WaitGroup
	for w := range writers {
		group.Go(func() {
			for i := 0; i < each && !t.Failed(); i++ {
				put(fmt.Sprintf("a/%d-%d", w, i))
				put(fmt.Sprintf("a/%d-%d/k", w, i))
			}
		})
	}
	group.Wait()
	put("a0/k")
	u.want(t, "LIST large/metadata", 200, `["a/","a0/"]`)
	for _, request := range []string{"LIST large/metadata/a", "SCAN large/metadata/a"} {
		if got := len(decode(t, u.want(t, request, 200, "")).Data.Keys); got != 2*writers*each {
			t.Errorf("%s has %d names", request, got)
		}
	}
}

func testVersionsAndExpiry(t *testing.T, u user) {
	for range 11 {
		u.want(t, "PUT expiry/data/k"+anyData, 200, "")
	}
	u.want(t, `PUT expiry/metadata/k {"delete_version_after":"1s"}`, 204, "")
	u.want(t, "PUT expiry/data/k"+anyData, 200, `"version":12`)
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if status, _ := u.call(t, "GET expiry/data/k"); status != 200 {
			break
		}
	}
	u.want(t, "GET expiry/data/k", 404, `"data":{"data":null`)
	u.want(t, "GET expiry/data/k?version=12", 404, `"data":{"data":null`)
	u.want(t, "GET expiry/data/k?version=1", 200, `{"a":1}`)
	u.want(t, `PUT expiry/metadata/k {"delete_version_after":0}`, 204, "")
	u.want(t, "PUT expiry/data/k"+anyData, 400, "this value has expired")
	u.want(t, `PUT expiry/undelete/k {"versions":[1,12]}`, 400, "this version has expired")
	u.want(t, `PUT expiry/metadata/k {"delete_version_after":"1h"}`, 204, "")
	u.want(t, `PUT expiry/undelete/k {"versions":[12]}`, 204, "")
	u.want(t, "GET expiry/data/k", 200, `"deletion_time":"2`)
}

func testRevocationByTheParent(t *testing.T, parent, outsider user) {
	for _, by := range []struct{ suffix, field, refusal string }{{"", "token", "bad token"}, {"-accessor", "accessor", "invalid accessor"}} {
		child := decode(t, parent.want(t, "POST auth/token/create", 200, ""))
		name := map[string]string{"token": child.Auth.Token, "accessor": child.Auth.Accessor}[by.field]
		request := func(action string) string {
			return "POST auth/token/" + action + by.suffix + ` {"` + by.field + `":"` + name + `"}`
		}
		if by.field == "token" {
			outsider.want(t, request("renew"), 200, child.Auth.Token)
		} else {
			outsider.want(t, request("lookup"), 403, "permission denied")
			outsider.want(t, request("revoke"), 403, "permission denied")
		}
		parent.want(t, request("lookup"), 200, child.Auth.Accessor)
		parent.want(t, request("revoke"), 204, "")
		parent.want(t, request("revoke"), 204, "")
		parent.want(t, request("lookup"), 403, by.refusal)
		parent.with(child.Auth.Token).want(t, "GET auth/token/lookup-self", 403, "")
		parent.want(t, "POST auth/token/revoke"+by.suffix, 400, "missing "+by.field)
	}
}

func testChildTokens(t *testing.T, u user) {
	create := func(parent user, body, want string) user {
		return u.with(decode(t, parent.want(t, "POST auth/token/create "+body, 200, want)).Auth.Token)
	}
	child := create(u.limited(t, "child", auth.Create), `{"ttl":"1h","explicit_max_ttl":600}`, `"warnings":null`)
	grandchild := create(child, `{"ttl":"20m"}`, "is capped")
	grandchild.want(t, "PUT child/data/k"+anyData, 200, "")
	grandchild.want(t, "GET child/data/k", 403, "")
	child.want(t, "POST auth/token/renew-self", 200, child.token)
	for _, body := range []string{`{"policies":["default"]}`, `{"policies":"less"}`, `{"num_uses":1}`,
		`{"no_parent":true}`, `{"period":-1}`, `{"id":"mine"}`, `{"ttl":-1}`, `{"ttl":"soon"}`} {
		u.want(t, "POST auth/token/create "+body, 400, "errors")
	}
	periodic := create(u, `{"period":"72h","display_name":"my job"}`, "is capped")
	periodic.want(t, "GET auth/token/lookup-self", 200, `"period":86400`)
	periodic.want(t, "GET auth/token/lookup-self", 200, `"display_name":"token-my-job"`)
	short := create(periodic, `{"ttl":"10m"}`, `"renewable":true`)
	short.want(t, `POST auth/token/renew-self {"increment":"2h"}`, 200, "is capped")
	short.want(t, `POST auth/token/renew-self {"increment":"20m"}`, 200, "never shortens")
	short.want(t, `POST auth/token/renew-self {"increment":-1}`, 400, "negative")
	create(periodic, `{"renewable":false}`, `"renewable":false`).want(t, "POST auth/token/renew-self", 200, "fixed expiry")
	periodic.want(t, "POST auth/token/revoke-self", 204, "")
	short.want(t, "POST auth/token/renew-self", 403, "invalid token")
	testRevocationByTheParent(t, child, u)
	child.want(t, "POST auth/token/revoke-self", 204, "")
	child.want(t, "GET auth/token/lookup-self", 403, "")
	grandchild.want(t, "GET auth/token/lookup-self", 403, "")
	u.want(t, "POST auth/token/revoke-self", 400, "errors")
}

func TestASealedNode(t *testing.T) {
	n := apitest.Serve(t, func(c *api.Config) {
		c.Protocols = append(c.Protocols, vault.New(func() vault.Cluster { return vault.Cluster{} }))
	})
	n.Sealed.Store(new("no keeper answers"))
	for _, tt := range []struct {
		path   string
		status int
		text   string
	}{
		{"sys/health", 503, `"sealed":true`},
		{"sys/health?sealedcode=299", 299, `"sealed":true`},
		{"sys/health?sealedcode=7", 400, "sealedcode"},
		{"sys/seal-status", 200, `"sealed":true`},
		{"sys/seal-status", 200, `"build_date":"`},
		{"secret/data/k", 503, `["Vault is sealed","the node is sealed: no keeper answers"]`},
	} {
		r := apitest.Call(t, n, "GET", "/v1/"+tt.path, "", "")
		if r.StatusCode != tt.status || !strings.Contains(r.Text, tt.text) {
			t.Errorf("%s: %d %s", tt.path, r.StatusCode, r.Text)
		}
	}
}
