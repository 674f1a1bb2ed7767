package vault_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/api/vault"
	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/core"
)

const (
	version1 = ` {"type":"kv"}`
	version2 = ` {"type":"kv-v2"}`
	whereIs  = "GET sys/internal/ui/mounts/"
)

func TestMounts(t *testing.T) {
	u := startCluster(t)
	for name, test := range map[string]func(*testing.T, user){
		"nested":     testMountsStayApart,
		"adopted":    testAdoptedMounts,
		"version 1":  testVersion1,
		"rights":     testRightsToMounts,
		"bad input":  testBadMounts,
		"namespaces": testNamespacesInPaths,
		"refusals":   testRefusals,
		"mistyped":   testMistypedMount,
		"unrecorded": testUnrecordedMountsStayApart,
		"proxy":      testUnrecordedMountsBehindAProxy,
		"claims":     testOneUnrecordedMountGetsASecret,
		"no claims":  testLabelsThatNameNoOwner,
		"plain":      testPlainValues,
		"purges":     testPurgesTakeRotationRecordsAlong,
		"records":    testRotationRecordsStayWithTheirSecrets,
	} {
		t.Run(name, func(t *testing.T) { test(t, u) })
	}
}

func TestPlainValuesBelowTheirLevel(t *testing.T) {
	c := core.New(t, core.Options{Level: format.PlainValues.Since() - 1})
	n := apitest.ServeGateway(t, api.GatewayOf(c.Nodes[0].Gateway), func(c *api.Config) { c.Protocols = append(c.Protocols, vault.New(nil)) })
	r := apitest.Call(t, n, "POST", "/v1/sys/mounts/kv", string(c.Token.Reveal()), plainMount)
	if r.StatusCode != 400 || !strings.Contains(r.Text, "dsvctl log upgrade") {
		t.Errorf("%d %s", r.StatusCode, r.Text)
	}
}

func (u user) wantListed(t *testing.T, mount string, want bool) {
	t.Helper()
	if got := strings.Contains(u.want(t, "GET sys/mounts", 200, ""), `"`+mount+`/"`); got != want {
		t.Errorf("%s is listed: %v", mount, got)
	}
}

// For the mount slip/prud, a client writes to the mount slip.
func testMistypedMount(t *testing.T, u user) {
	u.want(t, "PUT unrecorded/data/before"+anyData, 200, `"warnings":null`)
	u.want(t, "PUT slip/data/other/early"+anyData, 200, `"warnings":null`) // The node now remembers that slip has no mounts.
	u.want(t, "POST sys/mounts/slip/prod"+version2, 200, "slip/other has secrets outside this mount")
	u.want(t, "PUT slip/prod/data/db"+anyData, 200, `"warnings":null`)
	u.asking(t, "slip/prud").want(t, "PUT slip/data/db"+anyData, 400, "If you meant one like slip/prod")
	u.want(t, "PUT slip/data/db"+anyData, 200, "slip:db, which is not in any enabled mount")
}

// asking returns a user with a new connection, on which it has asked for the mount of a path.
func (u user) asking(t *testing.T, path string) user {
	u.transport = u.transport.Clone()
	t.Cleanup(u.transport.CloseIdleConnections)
	first, _, _ := strings.Cut(path, "/")
	u.want(t, whereIs+path, 200, `"path":"`+first+`/"`)
	return u
}

func testOneUnrecordedMountGetsASecret(t *testing.T, u user) {
	var wins atomic.Int32
	var writers sync.WaitGroup
	for i, mount := range []string{"race/a", "race/b", "race/c"} {
		writer := u.at(i).asking(t, mount)
		writers.Go(func() {
			if status, _ := writer.call(t, "PUT race/data/db"+anyData); status == 200 {
				wins.Add(1)
			}
		})
	}
	writers.Wait()
	if wins.Load() != 1 {
		t.Errorf("%d mounts have written at once", wins.Load())
	}

	creator := u.limited(t, "kept", auth.Create)
	creator.asking(t, "kept/prod").want(t, "PUT kept/data/db"+anyData, 200, `"custom_metadata":null`)
	u.asking(t, "kept/prod").want(t, `PUT kept/metadata/db {"custom_metadata":{"a":"b"}}`, 200, "")
	u.asking(t, "kept/prod").want(t, `PATCH kept/data/db {"data":{"b":2}}`, 200, `"custom_metadata":{"a":"b"}`)
	for _, change := range []string{`PATCH kept/data/db {"data":{"b":3}}`, `PUT kept/metadata/db {"max_versions":1}`} {
		u.at(1).asking(t, "kept/test").want(t, change, 400, "not enabled mounts")
	}
	u.asking(t, "kept/prod").want(t, "DELETE kept/metadata/db", 200, "")
	u.asking(t, "kept/test").want(t, "PUT kept/data/db"+anyData, 200, `"version":1`)
}

func testLabelsThatNameNoOwner(t *testing.T, u user) {
	// A copy or a move takes the labels along.
	u.want(t, `PUT copied/metadata/db {"custom_metadata":{"dsv.unrecorded-mount":"original/kv"}}`, 204, "")
	u.asking(t, "copied/kv").want(t, "PUT copied/data/db"+anyData, 200, "")
	u.asking(t, "copied/other").want(t, "PUT copied/data/db"+anyData, 400, "copied/other and copied/kv")

	// Terraform's connections begin with the lookup for any of its secrets, which may not exist yet.
	program := u.limited(t, "mixed", auth.Read|auth.Create|auth.Update)
	program.asking(t, "mixed/a").want(t, "PUT mixed/data/db"+anyData, 200, "")
	u.store(t, "mixed", "a", "1", "b", "1")
	program.asking(t, "mixed/b").want(t, "PUT mixed/data/db"+anyData, 200, "")
	u.asking(t, "mixed/prod").want(t, "PUT mixed/data/db"+anyData, 200, "")
	program.asking(t, "mixed/b").want(t, "PUT mixed/data/db"+anyData, 200, "")
	u.asking(t, "mixed/test").want(t, "PUT mixed/data/db"+anyData, 400, "mixed/test and mixed/prod")
}

func testUnrecordedMountsStayApart(t *testing.T, u user) {
	const quiet, warned = `"warnings":null`, "two/prod is not an enabled mount"
	node := 0 // Each command reaches another node.
	command := func(path string) user {
		node++
		return u.at(node).asking(t, path)
	}
	command("two/prod").want(t, "PUT two/data/db"+anyData, 200, warned)
	command("two/prod").want(t, "PUT two/data/db"+anyData, 200, warned)
	for _, request := range []string{
		"PUT two/data/db" + anyData, "DELETE two/data/db", "DELETE two/metadata/db", "GET two/data/db", "GET two/data/db?version=1",
		"GET two/subkeys/db", "GET two/metadata/db", "LIST two/metadata", "SCAN two/metadata", "GET two/data/@all",
	} {
		command("two/test").want(t, request, 400, "two/test and two/prod are not enabled mounts")
	}
	rollback := command("two/test")
	rollback.want(t, "GET two/data/db", 400, "two:db")
	rollback.want(t, "PUT two/data/db"+anyData, 400, "two:db")
	command("two/prod").want(t, "GET two/data/db", 200, `"version":2`)
	command("two/prod").want(t, "LIST two/metadata", 200, warned)

	for asked, path := range map[string]string{"two": "db", "two/db": "db", "two/data/db": "db", "two/a": "a/db", "two/a%20b/.c": "a%20b/.c"} {
		command(asked).want(t, "PUT two/data/"+path+anyData, 200, quiet)
	}
	// Parallel requests of one program: each connection opens with the mount lookup for another of its secrets.
	for _, sibling := range []string{"two/db", "two/a/db"} {
		command(sibling).want(t, "PUT two/data/shared"+anyData, 200, "")
	}
	program := command("two/db")
	program.want(t, "GET two/data/db", 200, quiet)
	program.want(t, whereIs+"two/prod", 200, "")
	program.want(t, "PUT two/data/other"+anyData, 200, quiet)
}

func testUnrecordedMountsBehindAProxy(t *testing.T, u user) {
	relayed := []string{"X-Vault-Request", "true", "X-Forwarded-For", "192.0.2.1"}
	u.want(t, "PUT relay/data/prod/db"+anyData, 200, "")
	for _, mount := range []string{"relay/prod", "relay/test"} {
		u.want(t, whereIs+mount, 400, "dsvctl mount create", relayed...)
	}
	for _, path := range []string{"relay", "relay/prod/db", "relay/prod/@all", "relay/data/new", "secret/new"} {
		u.want(t, whereIs+path, 200, "", relayed...)
	}
	u.want(t, whereIs+"relay/test", 200, "", relayed[2:]...)
	u.want(t, "POST sys/mounts/relay/test"+version2, 200, "")
	u.at(1).want(t, whereIs+"relay/test/new", 200, `"path":"relay/test/"`, relayed...)
	u.want(t, "POST sys/mounts/relayed"+version2, 204, "")
	u.at(1).want(t, whereIs+"relayed/new", 200, `"path":"relayed/"`, relayed...)
}

func testMountsStayApart(t *testing.T, u user) {
	for _, name := range []string{"nest/prod", "nest/prod/", "nest%2Fprod", "nest/prod-2"} {
		u.want(t, "POST sys/mounts/"+name+version2, 204, "")
	}
	u.want(t, "PUT nest/prod/data/a/db"+anyData, 200, "")
	u.want(t, "PUT nest/prod-2/data/a/db"+anyData, 200, "")
	u.want(t, `PUT nest/prod/config {"max_versions":1}`, 204, "")
	u.want(t, "GET nest/data/prod/a/db", 200, `"version":1`)
	for _, request := range []string{"nest" + version2, "nest/prod/a" + version2, "nest/prod" + version1} {
		u.want(t, "POST sys/mounts/"+request, 400, "path is already in use at nest/prod")
	}
	u.wantListed(t, "nest/prod", true)
	u.wantListed(t, "nest", false)
	u.want(t, "DELETE sys/mounts/nest", 400, "not an enabled mount")

	u.want(t, "DELETE sys/mounts/nest/prod", 204, "")
	u.wantListed(t, "nest/prod", false)
	u.want(t, whereIs+"nest/prod/a/db", 200, `"path":"nest/prod/"`)
	u.want(t, "GET nest/prod/metadata/a/db", 404, "")
	u.want(t, "GET nest/prod/config", 200, `"max_versions":0`)
	u.want(t, "GET nest/prod-2/data/a/db", 200, "")

	u.want(t, "PUT nest/data/stray"+anyData, 200, "")
	u.want(t, "POST sys/mounts/nest/prod"+version1, 200, "lies under nest/")
	u.wantListed(t, "nest", true)
}

func testAdoptedMounts(t *testing.T, u user) {
	path := apitest.MustPath(t, "old", "k").NS
	u.want(t, "PUT old/data/k"+anyData, 200, "")
	u.want(t, "POST sys/mounts/old"+version1, 400, "dsvctl mount create old --kv-version 1 --adopt")
	u.want(t, "POST sys/mounts/old"+version2, 204, "")
	u.want(t, "DELETE sys/mounts/old", 400, "adopted")
	check(t, u.native.Unmount(t.Context(), path))
	_, err := u.native.CreateMount(t.Context(), path, dsv.MountChange{Version: 1, Adopt: true})
	check(t, err)
	u.want(t, "GET old/k", 200, `"data":{"a":1}`)
	u.want(t, "DELETE old/k", 204, "")
	if err := u.native.DeleteMount(t.Context(), path); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("deleting a mount with a deleted secret that it has adopted: %v", err)
	}
}

func testVersion1(t *testing.T, u user) {
	u.want(t, "POST sys/mounts/one/kv"+version1, 204, "")
	names := []string{"config", "app/config", "data/k", "a/metadata", "delete/k", "sys/mounts", "sys/health", "auth/jwt/login"}
	for _, name := range names {
		entry := `{"name":"` + name + `"}`
		u.want(t, "PUT one/kv/"+name+" "+entry, 204, "")
		u.want(t, "GET kv/"+name, 200, `"data":`+entry, namespace, "one")
		u.with("").want(t, "GET one/kv/"+name, 200, entry, "Authorization", "Bearer "+u.token)
		u.want(t, "GET one/data/kv/"+name, 200, `"data":{"data":`+entry) // No URL outside the mount has changed.
	}
	u.want(t, "PUT one/kv2/data/k"+anyData, 200, `"version":1`)
	u.want(t, `PUT one/kv {"a":1}`, 400, "missing path")

	plain := apitest.MustPath(t, "one/kv", "plain")
	_, err := u.native.Put(t.Context(), plain, dsv.SecretOf([]byte("first")), nil)
	check(t, err)
	u.want(t, `PUT one/kv/plain {"value":"second"}`, 204, "")
	if found, err := u.native.Get(t.Context(), plain, nil); err != nil || string(found.Value.Reveal()) != "second" {
		t.Errorf("natively: %s, %v", found.Value.Reveal(), err)
	}

	reader := u.limited(t, "one/kv/data", auth.Read)
	reader.want(t, "GET one/kv/data/k", 200, "data/k")
	reader.want(t, "GET one/kv/plain", 403, "")
	reader.want(t, `PUT one/kv/data/k {"a":1}`, 403, "")
	reader.want(t, `POST sys/capabilities-self {"path":"one/kv/data/k"}`, 200, `"capabilities":["read"]`)

	u.want(t, `POST sys/mounts/one/kv/tune {"options":{"version":"2"}}`, 204, "")
	u.want(t, "GET one/kv/data/plain?version=1", 200, `{"value":"first"}`)
}

func testRightsToMounts(t *testing.T, u user) {
	owner := u.limited(t, "own/a", auth.MountVerbs)
	owner.want(t, "POST sys/mounts/own/a"+version1, 204, "")
	owner.want(t, `PUT own/a/k {"a":1}`, 204, "")
	sibling := u.limited(t, "own/b", auth.AllVerbs)
	writer := u.limited(t, "own", auth.AllVerbs&^auth.Destroy)
	for _, other := range []user{sibling, writer} {
		other.want(t, "POST sys/mounts/own/c"+version2, 403, "")
		other.want(t, `POST sys/mounts/own/a/tune {"description":"mine"}`, 403, "")
		other.want(t, "DELETE sys/mounts/own/a", 403, "")
	}
	sibling.wantListed(t, "own/a", false)
	sibling.want(t, whereIs+"own/a/k", 403, "")
	for _, outsider := range []user{u.with(""), u.limited(t, "elsewhere", auth.AllVerbs)} {
		outsider.want(t, "GET own/a/k", 403, outsider.want(t, "GET own/z/k", 403, "permission denied"))
	}
	owner.want(t, "DELETE sys/mounts/own/a", 204, "")

	writer.want(t, "POST sys/mounts/own"+version2, 204, "")
	if mounts, err := u.native.Mounts(t.Context(), "own"); err != nil || len(mounts) > 0 {
		t.Errorf("recorded without the rights: %v, %v", mounts, err)
	}
}

func testBadMounts(t *testing.T, u user) {
	for request, want := range map[string]string{
		"bad/data" + version2:                                                 "a route of the KV engine",
		"bad/.." + version2:                                                   "relative paths",
		`bad {"type":"kv","options":{"version":3}}`:                           "must be 1 or 2",
		`bad {"type":"kv","config":{"default_lease_ttl":-1}}`:                 "lease time",
		`bad {"type":"kv","description":"` + strings.Repeat("d", 1025) + `"}`: "at most 1024",
	} {
		u.want(t, "POST sys/mounts/"+request, 400, want)
	}
	u.want(t, `POST sys/mounts/bad/tune {"audit_non_hmac_request_keys":["a"]}`, 405, "audit_non_hmac_request_keys")
	u.wantListed(t, "bad", false)
}

func testNamespacesInPaths(t *testing.T, u user) {
	u.want(t, "POST org/team/sys/mounts/kv/prod"+version2, 204, "")
	u.want(t, "GET team/sys/mounts", 200, `"kv/prod/"`, namespace, "/org/")
	u.want(t, "GET org/team/sys/internal/ui/mounts/kv/prod/data/k", 200, `"path":"kv/prod/"`)
	u.want(t, whereIs+"team/kv/prod/k", 200, `"path":"team/kv/prod/"`, namespace, "org")
	u.want(t, "GET org/team/auth/token/lookup-self", 200, "policies")
	parts := strings.Split(u.token, ".")
	for _, caller := range []user{u, u.with(""), u.with("stale")} {
		caller.want(t, `POST org/auth/apps/ci/login {"role_id":"`+parts[1]+`","secret_id":"`+parts[2]+`"}`, 200, "client_token")
	}
	u.want(t, "PUT org/auth/data/login"+anyData, 200, `"version":1`)
}

func testRefusals(t *testing.T, u user) {
	for request, way := range map[string]string{
		"POST auth/approle/role/x":          "dsvctl token create",
		"POST auth/userpass/login/me":       "dsvctl login",
		"POST team/auth/oidc/oidc/auth_url": "dsvctl login",
		"GET team/sys/policies/acl/x":       "dsvctl role",
		"GET identity/entity/name/x":        "dsvctl binding",
		"POST sys/remount":                  "dsvctl secret move",
		"GET pki/ca/pem":                    "only the KV engine",
		"LIST database/config":              "only the KV engine",
	} {
		u.want(t, request, 405, way)
		u.with("").want(t, request, 405, way)
	}
	u.want(t, "GET postgres/creds/ro", 405, "dsvctl mount create")
	u.want(t, "GET database/data/creds/ro", 405, "only the KV engine")
	u.want(t, "GET database/data/password", 404, `{"errors":[]}`)
}
