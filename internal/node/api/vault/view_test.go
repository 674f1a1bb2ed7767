package vault_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/api/vault"
	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

func TestView(t *testing.T) {
	long.Slow(t)
	u := startCluster(t)
	for name, test := range map[string]func(*testing.T, user){
		"fields":       testViewFields,
		"loaders":      testViewRefusesLoaders,
		"versions":     testViewVersions,
		"rights":       testViewRights,
		"all or none":  testViewGivesAllOrNone,
		"limits":       testViewLimits,
		"read-only":    testViewIsReadOnly,
		"one snapshot": testViewIsOneSnapshot,
	} {
		t.Run(name, func(t *testing.T) { test(t, u) })
	}
}

func TestViewHasAllLayers(t *testing.T) {
	u := startCluster(t)
	base, prod := apitest.MustPath(t, "shop/base", "B"), apitest.MustPath(t, "shop/prod", "B")
	u.store(t, "shop/base", "A", "base", "B", "base")
	u.store(t, "shop/prod", "B", "prod")
	_, alone := u.view(t, "shop/data/prod/@all")
	_, err := u.native.SetInherits(t.Context(), prod.NS, dsv.InheritsRequest{Inherits: []dsv.Namespace{base.NS}}, nil)
	check(t, err)
	fields, layered := u.view(t, "shop/data/prod/@all")
	u.store(t, "shop/base", "A", "new")
	_, changed := u.view(t, "shop/data/prod/@all")
	if fmt.Sprint(fields) != "map[A:base B:prod]" || layered == alone || changed == layered {
		t.Errorf("got %v, and the versions %d, %d and %d", fields, alone, layered, changed)
	}
	_, err = u.native.Purge(t.Context(), prod, nil)
	check(t, err)
	u.want(t, "GET shop/data/prod/@all", 400, "shop/prod:B was purged")
}

// The answers of a running cluster change only when its operator raises the level.
func TestViewOnlyWarnsBelowItsLevel(t *testing.T) {
	c := core.New(t, core.Options{Level: 8})
	if _, err := c.Nodes[0].Put(apitest.MustPath(t, "old", "LD_PRELOAD"), "x"); err != nil {
		t.Fatal(err)
	}
	n := apitest.ServeGateway(t, api.GatewayOf(c.Nodes[0].Gateway), func(c *api.Config) { c.Protocols = append(c.Protocols, vault.New(nil)) })
	r := apitest.Call(t, n, "GET", "/v1/old/data/@all", string(c.Token.Reveal()), "")
	if r.StatusCode != 200 || !strings.Contains(r.Text, "this read fails, because old:LD_PRELOAD") {
		t.Errorf("%d %s", r.StatusCode, r.Text)
	}
}

// store writes plain secrets atomically. Keys and values come in turn.
func (u user) store(t *testing.T, ns string, pairs ...string) {
	t.Helper()
	var ops []dsv.Op
	for i := 0; i < len(pairs); i += 2 {
		ops = append(ops, dsv.Op{Kind: dsv.OpPut, Key: apitest.MustPath(t, ns, pairs[i]).Key, Value: dsv.SecretOf([]byte(pairs[i+1]))})
	}
	if _, err := u.native.Batch(t.Context(), apitest.MustPath(t, ns, "K").NS, ops, nil); err != nil {
		t.Error(err)
	}
}

func (u user) view(t *testing.T, path string) (fields map[string]string, version int64) {
	t.Helper()
	var answer struct {
		Data struct {
			Data     map[string]string
			Metadata struct{ Version int64 }
		}
	}
	check(t, json.Unmarshal([]byte(u.want(t, "GET "+path, 200, "")), &answer))
	return answer.Data.Data, answer.Data.Metadata.Version
}

func testViewFields(t *testing.T, u user) {
	u.store(t, "shop", "ROOT", "r")
	u.store(t, "shop/prod/below", "OTHER", "o")
	u.store(t, "shop/prod", "A", "é\"\n", "EMPTY", "", "GONE", "g", "my%20key", "m")
	u.want(t, `PUT shop/data/prod/db {"data":{"n":1.10}}`, 200, "")
	u.want(t, "DELETE shop/data/prod/GONE", 204, "")

	const fields = `{"A":"é\"\n","EMPTY":"","db":"{\"n\":1.10}","my key":"m"}`
	for _, path := range []string{"shop/data/prod/@all", "shop/data/prod/%40all", "shop/prod/data/@all"} {
		u.want(t, "GET "+path, 200, `"data":{"data":`+fields)
	}
	u.want(t, "GET prod/data/@all", 200, fields, namespace, "shop")
	u.want(t, "GET shop/data/@all", 200, `"data":{"data":{"ROOT":"r"}`)
	u.want(t, "GET shop/subkeys/prod/@all", 200, `"subkeys":{"A":null,"EMPTY":null,"db":null,"my key":null}`)
	u.want(t, "GET shop/data/prod/@all", 200, `"warnings":null`)
	u.want(t, `PUT shop/data/prod/PW {"data":{"value":"x"}}`, 200, "")
	u.want(t, "GET shop/data/prod/@all", 400, "dsvctl secret get shop/prod:PW --field value")
	u.store(t, "shop/prod", "PW", `{"value":"y"}`) // Without the mark as JSON, it is meant as it stands.
	u.want(t, "GET shop/data/prod/@all", 200, `"PW":"{\"value\":\"y\"}"`)

	u.want(t, `POST sys/mounts/classic {"type":"kv","config":{"default_lease_ttl":60}}`, 204, "")
	u.store(t, "classic/prod", "A", "a", "ttl", "5")
	u.want(t, "GET classic/prod/@all", 200, `"lease_duration":60,"data":{"A":"a","ttl":"5"}`)
	u.want(t, `PUT classic/prod/@all {"a":1}`, 405, "cannot be changed")
	u.want(t, "DELETE classic/prod/@all", 405, "cannot be changed")
}

func testViewRefusesLoaders(t *testing.T, u user) {
	u.store(t, "load", "LD_PRELOAD", "x", "node_options", "x", "pa-th", "x", "ld-preload", "x", "ComSpec", "x", "DB_PATH", "x")
	body := u.want(t, "GET load/data/@all", 400, "dsvctl secret label load:LD_PRELOAD dsv.allow-loader=true")
	for key, want := range map[string]bool{"LD_PRELOAD": true, "node_options": true, "pa-th": true, "ld-preload": true, "ComSpec": true, "DB_PATH": false} {
		if named := strings.Contains(body, "load:"+key+" can make programs run other code"); named != want {
			t.Errorf("%s is named: %v, in %s", key, named, body)
		}
	}

	const allow = `PATCH allowed/metadata/NODE_OPTIONS {"custom_metadata":{"dsv.allow-loader":"true"}}`
	writer := u.limited(t, "allowed", auth.AllVerbs&^auth.Destroy)
	u.store(t, "allowed", "NODE_OPTIONS", "x")
	writer.want(t, allow, 403, "the label dsv.allow-loader")
	u.want(t, "GET allowed/data/@all", 400, "allowed:NODE_OPTIONS")
	u.want(t, allow, 204, "")
	writer.want(t, `PUT allowed/data/NODE_OPTIONS {"data":{"value":"y"}}`, 200, "")
	for _, label := range []string{"first", "second"} { // Terraform sends all labels with each change.
		labels := `"custom_metadata":{"dsv.allow-loader":"true","` + label + `":"x"}`
		writer.want(t, "PUT allowed/metadata/NODE_OPTIONS {"+labels+"}", 204, "")
		writer.want(t, "GET allowed/metadata/NODE_OPTIONS", 200, labels)
	}
	writer.want(t, "GET allowed/data/@all", 200, `"NODE_OPTIONS":"y"`)
	writer.want(t, `PATCH allowed/metadata/NODE_OPTIONS {"custom_metadata":{"dsv.allow-loader":null}}`, 204, "")
	u.want(t, "GET allowed/data/@all", 400, "allowed:NODE_OPTIONS")
}

func testViewVersions(t *testing.T, u user) {
	const view = "ver/data/@all"
	var last int64
	changed := func(by string) {
		t.Helper()
		_, version := u.view(t, view)
		if version == last || version < 1 || version > math.MaxInt32 {
			t.Errorf("after %s, the version is %d, and was %d", by, version, last)
		}
		u.at(1).want(t, "GET ver/metadata/@all", 200, fmt.Sprintf(`"current_version":%d,`, version))
		u.at(2).want(t, fmt.Sprint("GET ", view, "?version=", version), 200, fmt.Sprintf(`"version":%d,`, version))
		if last != 0 {
			u.want(t, fmt.Sprint("GET ", view, "?version=", last), 400, "only its current version")
		}
		last = version
	}
	u.store(t, "ver", "A", "1", "B", "1")
	changed("the first write")
	u.want(t, "DELETE ver/metadata/A", 204, "")
	u.store(t, "ver", "A", "2")
	changed("a purge and a write, which has the number 1 again")
	for _, change := range []string{`PUT ver/data/A {"data":{"value":"3"}}`, "DELETE ver/data/A", `PUT ver/undelete/A {"versions":[2]}`, "DELETE ver/metadata/A"} {
		u.call(t, change)
		changed(change)
	}

	expires := time.Now().Add(time.Second)
	_, err := u.native.Put(t.Context(), apitest.MustPath(t, "ver", "SHORT"), dsv.SecretOf([]byte("s")), &client.WriteOptions{Expires: expires})
	check(t, err)
	time.Sleep(time.Until(expires))
	u.want(t, "GET "+view, 400, "ver:SHORT has expired")
	u.want(t, "GET ver/metadata/@all", 400, "ver:SHORT has expired")
	u.want(t, `PUT ver/data/SHORT {"data":{"value":"s"}}`, 400, "would come back without an expiry")
	u.want(t, "DELETE ver/data/SHORT", 204, "")

	u.want(t, `PUT ver/metadata/B {"custom_metadata":{"a":"b"}}`, 204, "")
	u.store(t, "ver/below", "A", "1")
	u.want(t, fmt.Sprint("GET ", view, "?version=", last), 200, `{"B":"1"}`)
}

func testViewRights(t *testing.T, u user) {
	u.store(t, "own/prod", "DB_USER", "u", "TOKEN", "t")
	const capabilities = `POST sys/capabilities-self {"path":"own/data/prod/@all"}`
	u.want(t, capabilities, 200, `"capabilities":["read"]`)
	for _, endpoint := range []string{"data", "metadata", "subkeys"} {
		u.limited(t, "own/prod", auth.Read|auth.List).want(t, "GET own/"+endpoint+"/prod/@all", 200, "")
	}
	for _, partial := range []user{
		u.limited(t, "own/prod", auth.Read),
		u.limited(t, "own/prod", auth.List|auth.History),
		u.limited(t, "own/test", auth.AllVerbs),
		u.ruled(t, "own/prod:DB_*=read,list"),
		u.ruled(t, "own/prod=list", "own/prod:DB_*=read"),
		u.ruled(t, "own/prod=read", "own/prod:DB_*=list"),
		u.ruled(t, "own/prod except own/prod:TOKEN=read,list"),
	} {
		for _, endpoint := range []string{"data", "metadata", "subkeys"} {
			if body := partial.want(t, "GET own/"+endpoint+"/prod/@all", 403, ""); strings.Contains(body, "TOKEN") {
				t.Errorf("the denial names a secret: %s", body)
			}
		}
		partial.want(t, capabilities, 200, `"capabilities":["deny"]`)
	}

	u.ruled(t, "own except own/test=read,list").want(t, "GET own/data/prod/@all", 200, "TOKEN")

	u.rotated(t, "paired")
	u.limited(t, "kept", auth.Read|auth.List).want(t, "GET kept/data/paired/@all", 403, "has the passwords of paired:db")
}

func testViewGivesAllOrNone(t *testing.T, u user) {
	u.want(t, "GET none/data/prdo/@all", 404, `{"errors":["there is no live secret in none/prdo`)
	u.store(t, "none", "A", "a")
	for _, binary := range []string{"\xff", "a\x00b"} {
		u.store(t, "none", "BLOB", binary)
		u.want(t, "GET none/data/@all", 400, "none:BLOB has binary data")
	}
	u.want(t, `PUT none/destroy/BLOB {"versions":[2]}`, 204, "")
	u.want(t, "GET none/data/@all", 200, `"data":{"A":"a"}`)
	u.want(t, "DELETE none/metadata/BLOB", 204, "")
	u.want(t, "DELETE none/data/A", 204, "")
	u.want(t, "GET none/data/@all", 404, "no live secret")
	u.want(t, "GET none/metadata/@all", 404, "no live secret")
}

func testViewLimits(t *testing.T, u user) {
	const batch = 250
	for first := 0; first < dotenv.MaxSecret; first += batch {
		var pairs []string
		for i := range batch {
			pairs = append(pairs, fmt.Sprint("K", first+i), "v")
		}
		u.store(t, "many", pairs...)
	}
	if fields, _ := u.view(t, "many/data/@all"); len(fields) != dotenv.MaxSecret {
		t.Errorf("%d fields", len(fields))
	}
	u.store(t, "many", "MORE", "v")
	u.want(t, "GET many/data/@all", 413, "more than 2000 secrets")

	for i := range 9 {
		u.store(t, "large", fmt.Sprint("K", i), strings.Repeat("v", dsv.MaxValue))
	}
	u.want(t, "GET large/data/@all", 413, "more than 8 MiB")
}

func testViewIsReadOnly(t *testing.T, u user) {
	u.store(t, "ro", "A", "a")
	const versions = ` {"versions":[1]}`
	for _, change := range []string{
		"PUT ro/data/@all" + anyData, "PATCH ro/data/@all" + anyData, "DELETE ro/data/@all",
		"PUT ro/delete/@all" + versions, "PUT ro/undelete/@all" + versions, "PUT ro/destroy/@all" + versions,
		`PUT ro/metadata/@all {"max_versions":1}`, `PATCH ro/metadata/@all {"max_versions":1}`, "DELETE ro/metadata/@all",
	} {
		u.want(t, change, 405, "cannot be changed")
	}
	u.limited(t, "ro", auth.Create).want(t, "PUT ro/data/@all"+anyData, 405, "cannot be changed")
	u.want(t, "LIST ro/metadata", 200, `"keys":["A"]`)

	u.store(t, "ro", "%40all", "stored")
	u.at(1).want(t, "GET ro/data/@all", 400, "hides the view")
	u.want(t, "GET ro/metadata/@all", 400, "hides the view")
	u.at(2).want(t, "PUT ro/data/@all"+anyData, 200, "hides the view")
	u.want(t, "DELETE ro/data/@all", 200, "")
	u.want(t, "GET ro/data/@all", 400, "hides the view")
	u.want(t, "DELETE ro/metadata/@all", 200, "")
	u.want(t, "GET ro/data/@all", 200, `"data":{"A":"a"}`)
}

// Each write changes one secret and adds another, so the value of COUNT says how many fields there must be.
func testViewIsOneSnapshot(t *testing.T, u user) {
	const last = 20
	write := func(count int) { u.store(t, "snap", "COUNT", fmt.Sprint(count), fmt.Sprint("K", count), "v") }
	write(2)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for count := 3; count <= last; count++ {
			write(count)
		}
	})
	for seen := 0; seen < last && !t.Failed(); {
		fields, _ := u.at(seen).view(t, "snap/data/@all")
		if seen = len(fields); fields["COUNT"] != fmt.Sprint(seen) {
			t.Errorf("%d fields, and COUNT is %s", seen, fields["COUNT"])
		}
	}
}
