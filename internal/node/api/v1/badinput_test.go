package v1_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// bad is one request that must be refused.
type bad struct {
	method, path, body string
	headers            []string
	status             int
	code               dsv.Code
	field              string
	index              int
}

const secretPath = "/v1/ns/a/secrets/K"

func long(n int) string { return strings.Repeat("x", n) }

// badNames are names in paths.
func badNames() []bad {
	inv := func(path, field string, headers ...string) bad {
		return bad{"GET", path, "", headers, 400, dsv.CodeInvalid, field, 0}
	}
	tooDeep := strings.Repeat("a%2F", dsv.MaxDepth) + "a"
	return []bad{
		inv("/v1/ns/%2F/secrets/K", "namespace"),
		inv("/v1/ns/a%2F/secrets/K", "namespace"),
		inv("/v1/ns/%2Fa/secrets/K", "namespace"),
		inv("/v1/ns/a%2F%2Fb/secrets/K", "namespace"),
		inv("/v1/ns/../secrets/K", "namespace"),
		inv("/v1/ns/a%2F..%2Fb/secrets/K", "namespace"),
		inv("/v1/ns/a%252Fb/secrets/K", "namespace"), // encoded twice is no slash
		inv("/v1/ns/a%20b/secrets/K", "namespace"),
		inv("/v1/ns/%C3%A9/secrets/K", "namespace"),
		inv("/v1/ns/%FF/secrets/K", "namespace"),
		inv("/v1/ns/a%00/secrets/K", "namespace"),
		inv("/v1/ns/"+tooDeep+"/secrets/K", "namespace"),
		inv("/v1/ns/"+long(dsv.MaxName+1)+"/secrets/K", "namespace"),
		inv("/v1/ns/"+tooDeep+"/secrets", "namespace"),
		inv("/v1/ns/-/secrets/K", "namespace"),
		inv("/v1/ns/a/secrets/K", "namespace", "X-DSV-Namespace: b"),
		inv("/v1/ns/-/secrets/K", "namespace", "X-DSV-Namespace: a//b"),
		inv("/v1/ns/-/secrets/K", "X-DSV-Namespace", "X-DSV-Namespace: a", "X-DSV-Namespace: a"),
		inv("/v1/ns/a/secrets/.hidden", "key"),
		inv("/v1/ns/a/secrets/..", "key"),
		inv("/v1/ns/a/secrets/a%2Fb", "key"),
		inv("/v1/ns/a/secrets/a%252Fb", "key"),
		inv("/v1/ns/a/secrets/a:b", "key"),
		inv("/v1/ns/a/secrets/a%0Ab", "key"),
		inv("/v1/ns/a/secrets/"+long(dsv.MaxName+1), "key"),
		inv("/v1/ns/a/secrets/%E2%82%AC/versions", "key"),
		inv("/v1/operations/x", "operation"),
		inv("/v1/operations/"+dsv.TxIDOf(1, 1, "n1", nil).String()+"A", "operation"),
	}
}

// badParameters are queries and headers of reads and writes.
func badParameters() []bad {
	get := func(query, field string, headers ...string) bad {
		return bad{"GET", secretPath + query, "", headers, 400, dsv.CodeInvalid, field, 0}
	}
	list := func(query, field string) bad {
		return bad{"GET", "/v1/ns/a/secrets" + query, "", nil, 400, dsv.CodeInvalid, field, 0}
	}
	put := func(field string, headers ...string) bad {
		return bad{"PUT", secretPath, `{"text":"x"}`, headers, 400, dsv.CodeInvalid, field, 0}
	}
	return []bad{
		get("?version=0", "version"), get("?version=-1", "version"), get("?version=00", "version"), get("?version=1.0", "version"),
		get("?version=one", "version"), get("?version=", "version"), get("?version=18446744073709551616", "version"), get("?version=1e3", "version"),
		get("?version=1&version=2", "version"), get("?version=1&at=2026-01-31T00:00:00Z", "at"),
		get("?at=", "at"), get("?at=today", "at"), get("?at=2026-01-31", "at"), get("?at=2026-01-31T00:00:00", "at"), get("?at=+2h", "at"),
		get("?at=2026-02-30T00:00:00Z", "at"), get("?at=01/02/2026", "at"), get("?at=0001-01-01T00:00:00Z", "at"), get("?at=2026-01-31T00:00:00+01:00", "at"),
		get("?consistency=", "consistency"), get("?consistency=Strict", "consistency"), get("?consistency=eventual", "consistency"),
		get("?nope=1", "nope"), get("?Version=1", "Version"), get("?%zz", "query"), get("?a;b", "query"),
		get("", "DSV-Min-Position", "DSV-Min-Position: 1"), get("", "DSV-Min-Position", "DSV-Min-Position: 1:x"), get("", "DSV-Min-Position", "DSV-Min-Position: 65536:1"),
		get("", "DSV-Min-Position", "DSV-Min-Position: 1:-2"), get("", "DSV-Min-Position", "DSV-Min-Position: 1:1", "DSV-Min-Position: 1:1"),
		{"HEAD", secretPath + "?version=0", "", nil, 400, dsv.CodeInvalid, "version", 0},
		{"GET", secretPath + "/versions?version=1", "", nil, 400, dsv.CodeInvalid, "version", 0},
		{"GET", secretPath + "/versions?consistency=x", "", nil, 400, dsv.CodeInvalid, "consistency", 0},
		{"GET", secretPath + "/shards?x=1", "", nil, 400, dsv.CodeInvalid, "x", 0},
		{"GET", "/v1/cluster?x=1", "", nil, 400, dsv.CodeInvalid, "x", 0},
		{"GET", "/v1/tokens?x=1", "", nil, 400, dsv.CodeInvalid, "x", 0},
		{"POST", "/v1/settings?x=1", "{}", nil, 400, dsv.CodeInvalid, "x", 0},
		{"PUT", "/v1/keepers", "{}", nil, 400, dsv.CodeInvalid, "DSV-Signature", 0},
		{"GET", "/v1/operations/" + dsv.TxIDOf(1, 1, "n1", nil).String() + "?x=1", "", nil, 400, dsv.CodeInvalid, "x", 0},
		list("?limit=0", "limit"), list("?limit=1001", "limit"), list("?limit=ten", "limit"), list("?limit=", "limit"), list("?limit=-1", "limit"),
		list("?prefix=a/b", "prefix"), list("?prefix=.a", "prefix"), list("?prefix="+long(dsv.MaxName+1), "prefix"), list("?after=%FF", "after"),
		list("?deleted=1", "deleted"), list("?deleted=", "deleted"), list("?consistency=no", "consistency"), list("?cursor=x", "cursor"),
		put("If-Match", "If-Match: 1"), put("If-Match", `If-Match: "x"`), put("If-Match", `If-Match: W/"1"`), put("If-Match", `If-Match: ""`),
		put("If-Match", `If-Match: "1", "2"`), put("If-Match", "If-Match: *"), put("If-Match", `If-Match: "01"`), put("If-Match", `If-Match: "99999999999999999999"`),
		put("If-Match", `If-Match: "1"`, `If-Match: "1"`), put("If-Match", "If-Match: "),
		{"POST", "/v1/ns/a/batch", `{"operations":[{"op":"put","key":"K","text":"4"}]}`, []string{`If-Match: "7"`}, 400, dsv.CodeInvalid, "If-Match", 0},
		put("If-None-Match", `If-None-Match: "1"`), put("If-None-Match", `If-None-Match: *`, `If-None-Match: *`),
		put("Idempotency-Key", "Idempotency-Key: "+long(129)), put("Idempotency-Key", "Idempotency-Key: é"), put("Idempotency-Key", "Idempotency-Key: "),
		put("Idempotency-Key", "Idempotency-Key: a", "Idempotency-Key: b"), put("Idempotency-Key", "Idempotency-Key: a\tb"),
		put("DSV-Requested-At", "DSV-Requested-At: now"), put("DSV-Requested-At", "DSV-Requested-At: 1969-12-31T23:59:59Z"),
		{"PUT", secretPath + "?upsert=yes", `{"text":"x"}`, nil, 400, dsv.CodeInvalid, "upsert", 0},
		{"PUT", secretPath + "?upsert=true&upsert=true", `{"text":"x"}`, nil, 400, dsv.CodeInvalid, "upsert", 0},
		{"PUT", secretPath + "?upsert=true", `{"text":"x"}`, []string{"If-None-Match: *"}, 400, dsv.CodeInvalid, "If-None-Match", 0},
		{"POST", secretPath + "?upsert=true", `{"text":"x"}`, nil, 400, dsv.CodeInvalid, "upsert", 0},
		{"PUT", secretPath, `{"text":"x","if_version":2}`, []string{`If-Match: "1"`}, 400, dsv.CodeInvalid, "if_version", 0},
		{"DELETE", secretPath + "?x=1", "", nil, 400, dsv.CodeInvalid, "x", 0},
		{"DELETE", secretPath, "", []string{"If-Match: *"}, 400, dsv.CodeInvalid, "If-Match", 0},
		{"POST", secretPath + "/undelete", "", []string{"If-Match: 1"}, 400, dsv.CodeInvalid, "If-Match", 0},
	}
}

// badValues are bodies of create, update and put.
func badValues() []bad {
	v := func(body, field string) bad {
		return bad{"POST", secretPath, body, nil, 400, dsv.CodeInvalid, field, 0}
	}
	typed := func(contentType string) bad {
		return bad{"PUT", secretPath, `{"text":"x"}`, []string{"Content-Type: " + contentType}, 415, dsv.CodeUnsupportedMedia, "", 0}
	}
	tooLong := base64.StdEncoding.EncodeToString(make([]byte, maxValue+1))
	return []bad{
		v(`{}`, "value"), v(`{"if_version":1}`, "value"), v(`{"value":"eA==","text":"x"}`, "text"), v(`{"text":"x","value":"eA=="}`, "value"),
		v(`{"value":"eA==","value":"eA=="}`, "value"), v(`{"value":1}`, "value"), v(`{"value":null}`, "value"), v(`{"value":["x"]}`, "value"), v(`{"value":true}`, "value"),
		v(`{"value":"eA"}`, "value"), v(`{"value":"eA=\n="}`, "value"), v(`{"value":"eB=="}`, "value"), v(`{"value":"_-8="}`, "value"), v(`{"value":" eA=="}`, "value"),
		v(`{"value":"eA==\r\n"}`, "value"), v(`{"value":"é"}`, "value"), v(`{"value":"eA==eA=="}`, "value"),
		v(`{"text":1}`, "text"), v(`{"text":null}`, "text"), v(`{"text":{"a":1}}`, "text"), v("{\"text\":\"\xff\"}", "text"), v(`{"text":"\ud800"}`, "text"),
		v(`{"text":"\ud800\u0041"}`, "text"), v(`{"text":"\udc00"}`, "text"), v(`{"text":"\u00g0"}`, "text"), v(`{"text":"\x"}`, "text"), v("{\"text\":\"a\nb\"}", "text"),
		v("{\"text\":\"\\n\xff\"}", "text"), v("{\"text\":\"\\n\x01\"}", "text"), v(`{"text":"\`, "text"), v(`{"text":"\"`, "text"), v(`{"text":"\u12`, "text"),
		v(`{"text":"x`, "text"), v(`{"text":"x"`, "body"), v(`{"text":"x",}`, "body"), v(`{"text":"x"}{}`, "body"), v(`{"text":"x"} x`, "body"), v(`{"text":"x"}]`, "body"),
		v(`{,"text":"x"}`, "body"), v(`{"text" "x"}`, "body"), v(`{text:"x"}`, "body"), v(`{'text':'x'}`, "body"), v(`[]`, "body"), v(`"x"`, "body"), v(`null`, "body"), v(` `, "body"),
		v("\ufeff{\"text\":\"x\"}", "body"), v(`{"text":"x" "a":1}`, "body"), v(`{"text":"x"/**/}`, "body"), v("\x00", "body"), v(strings.Repeat(`{"value":`, 5000), "value"),
		v(`{"text":"x","txet":"y"}`, "txet"), v(`{"Text":"x"}`, "Text"), v(`{"text":"x","":1}`, `""`), v(`{"text":"x","`+long(100)+`":1}`, long(64)+"…"),
		v(`{"text":"x","if_version":-1}`, "if_version"), v(`{"text":"x","if_version":"1"}`, "if_version"), v(`{"text":"x","if_version":1.5}`, "if_version"),
		v(`{"text":"x","if_version":1e2}`, "if_version"), v(`{"text":"x","if_version":01}`, "if_version"), v(`{"text":"x","if_version":9007199254740992}`, "if_version"),
		v(`{"text":"x","if_version":null}`, "if_version"), v(`{"text":"x","if_version":1,"if_version":1}`, "if_version"), v(`{"text":"x","if_version":99999999999999999999999}`, "if_version"),
		typed("text/plain"), typed("application/x-www-form-urlencoded"), typed("application/json; charset=latin1"), typed("multipart/form-data; boundary=x"), typed("/"), typed(""),
		{"PUT", secretPath, `{"text":"x"}`, []string{"Content-Encoding: gzip"}, 415, dsv.CodeUnsupportedMedia, "", 0},
		{"PUT", secretPath, long(maxValue + 1), []string{"Content-Type: application/octet-stream"}, 413, dsv.CodeTooLarge, "value", 0},
		{"PUT", secretPath, `{"text":"` + long(maxValue+1) + `"}`, nil, 413, dsv.CodeTooLarge, "text", 0},
		{"PUT", secretPath, `{"text":"\n` + long(maxValue) + `"}`, nil, 413, dsv.CodeTooLarge, "text", 0},
		{"PUT", secretPath, `{"value":"` + tooLong + `"}`, nil, 413, dsv.CodeTooLarge, "value", 0},
		{"PUT", secretPath, long(3*maxValue + 64<<10 + 1), nil, 413, dsv.CodeTooLarge, "body", 0},
		{"DELETE", secretPath, `{"if_version":"x"}`, nil, 400, dsv.CodeInvalid, "if_version", 0},
		{"DELETE", secretPath, `{"version":1}`, nil, 400, dsv.CodeInvalid, "version", 0},
		{"DELETE", secretPath, `x`, []string{"Content-Type: application/octet-stream"}, 415, dsv.CodeUnsupportedMedia, "", 0},
		{"POST", secretPath + "/undelete", `[]`, nil, 400, dsv.CodeInvalid, "body", 0},
	}
}

// badOthers are bodies of destroy, batch and tokens.
func badOthers() []bad {
	d := func(body, field string) bad {
		return bad{"POST", secretPath + "/destroy", body, nil, 400, dsv.CodeInvalid, field, 0}
	}
	b := func(body, field string, index int) bad {
		return bad{"POST", "/v1/ns/a/batch", `{"operations":[` + body + `]}`, nil, 400, dsv.CodeInvalid, field, index}
	}
	set := func(body, field string) bad {
		return bad{"POST", "/v1/settings", body, nil, 400, dsv.CodeInvalid, field, 0}
	}
	const good = `{"op":"create","key":"A","text":"x"}`
	var ops strings.Builder
	for i := range 257 {
		fmt.Fprintf(&ops, `{"op":"delete","key":"K%d"},`, i)
	}
	mega := `"` + long(maxValue) + `"`
	big := ""
	for i := range 4<<20/maxValue + 1 {
		big += fmt.Sprintf(`{"op":"put","key":"K%d","text":%s},`, i, mega)
	}
	return []bad{
		d(`{}`, "versions"), d(`{"versions":[]}`, "versions"), d(`{"all":false}`, "versions"), d(`{"all":true,"versions":[1]}`, "versions"), d(`{"all":1}`, "all"),
		d(`{"all":"true"}`, "all"), d(`{"versions":1}`, "versions"), d(`{"versions":[0]}`, "versions"), d(`{"versions":[2,1]}`, "versions"), d(`{"versions":[1,1]}`, "versions"),
		d(`{"versions":["1"]}`, "versions"), d(`{"versions":[1,]}`, "versions"), d(`{"versions":[1 2]}`, "versions"), d(`{"versions":[1],"x":1}`, "x"), d(`{"all":tru}`, "all"),
		{"POST", secretPath + "/destroy", "", nil, 415, dsv.CodeUnsupportedMedia, "", 0},
		{"POST", "/v1/ns/a/batch", `{}`, nil, 400, dsv.CodeInvalid, "operations", 0},
		{"POST", "/v1/ns/a/batch", `{"operations":{}}`, nil, 400, dsv.CodeInvalid, "operations", 0},
		{"POST", "/v1/ns/a/batch", `{"ops":[]}`, nil, 400, dsv.CodeInvalid, "ops", 0},
		{"POST", "/v1/ns/a/batch?x=1", `{}`, nil, 400, dsv.CodeInvalid, "x", 0},
		{"POST", "/v1/ns/a/batch", `{"operations":[]}`, []string{"Idempotency-Key: " + long(129)}, 400, dsv.CodeInvalid, "Idempotency-Key", 0},
		{"POST", "/v1/ns/a/batch", `{"operations":[` + strings.TrimSuffix(ops.String(), ",") + `]}`, nil, 413, dsv.CodeTooLarge, "operations", 0},
		{"POST", "/v1/ns/a/batch", `{"operations":[` + strings.TrimSuffix(big, ",") + `]}`, nil, 413, dsv.CodeTooLarge, "operations", 4<<20/maxValue + 1},
		b(``, "operations", 0), b(`1`, "operations", 1), b(good+`,{}`, "op", 2), b(good+`,{"op":"rename","key":"B"}`, "op", 2), b(`{"op":1,"key":"A"}`, "op", 1),
		b(`{"op":"delete"}`, "key", 1), b(`{"op":"delete","key":".x"}`, "key", 1), b(`{"op":"delete","key":"`+long(dsv.MaxName+1)+`"}`, "key", 1), b(`{"op":"delete","key":5}`, "key", 1),
		b(good+`,`+good, "key", 2), b(good+`,{"op":"get","key":"B"}`, "op", 2), b(`{"op":"get","key":"B"},`+good, "op", 2), b(`{"op":"create","key":"A"}`, "value", 1),
		b(`{"op":"create","key":"A","text":"x","value":""}`, "value", 1), b(`{"op":"delete","key":"A","text":"x"}`, "text", 1), b(`{"op":"get","key":"A","if_version":1}`, "if_version", 1),
		b(`{"op":"get","key":"A","version":0}`, "version", 1), b(`{"op":"create","key":"A","text":"x","version":1}`, "version", 1), b(`{"op":"destroy","key":"A"}`, "versions", 1),
		b(`{"op":"destroy","key":"A","versions":[2,1]}`, "versions", 1), b(`{"op":"delete","key":"A","all":true}`, "all", 1), b(`{"op":"create","key":"A","text":"x","secret":"y"}`, "secret", 1),
		b(`{"op":"create","key":"A","key":"A","text":"x"}`, "key", 1), b(`{"op":"put","key":"A","value":"!"}`, "value", 1), b(`{"op":"put","key":"A","text":"x","if_version":-1}`, "if_version", 1),
		set(`{"type":1}`, "type"), set(`{"id":1}`, "id"), set(`{"revision":0}`, "revision"), set(`{"revision":"1"}`, "revision"), set(`{"value":"!"}`, "value"),
		set(`{"type":"policy","id":"0123456789abcdef","revision":1,"value":"eA==","author":"0123456789abcdef","signature":""}`, "setting"),
		{"POST", "/v1/settings", `{"type":"token","id":"0123456789abcdef","revision":2,"author":"0123456789abcdef","signature":""}`, nil, 403, dsv.CodeAdministration, "", 0},
		{"GET", "/v1/operations/" + dsv.TxIDOf(60000, 1, "n1", nil).String(), "", nil, 400, dsv.CodeInvalid, "operation", 0},
		set(`{"author":1}`, "author"), set(`{"signature":"!"}`, "signature"), set(`{"x":1}`, "x"),
		{"POST", "/v1/settings", `{}`, []string{"Content-Type: text/plain"}, 415, dsv.CodeUnsupportedMedia, "", 0},
	}
}

// badForState are requests that are right in form and refused for what is there: KEY has version
// 1 destroyed and version 2 live, GONE is deleted, DESTROYED has nothing left,
// and the idempotency key "used" belongs to another request.
func badForState() []bad {
	at := func(key string) string { return "/v1/ns/a/secrets/" + key }
	r := func(status int, code dsv.Code, method, path, body string, headers ...string) bad {
		return bad{method, path, body, headers, status, code, "", 0}
	}
	return []bad{
		r(409, dsv.CodeExists, "POST", at("KEY"), `{"text":"x"}`),
		r(409, dsv.CodeExists, "POST", at("KEY")+"/undelete", ""),
		r(404, dsv.CodeNotFound, "PUT", at("NEVER"), `{"text":"x"}`),
		r(404, dsv.CodeNotFound, "PUT", at("GONE"), `{"text":"x"}`),
		r(404, dsv.CodeNotFound, "GET", at("NEVER"), ""),
		r(404, dsv.CodeNotFound, "GET", at("GONE"), ""),
		r(404, dsv.CodeNotFound, "HEAD", at("GONE"), ""),
		r(404, dsv.CodeNotFound, "GET", at("KEY")+"?version=3", ""),
		r(404, dsv.CodeNotFound, "GET", at("KEY")+"?at=2001-01-01T00:00:00Z", ""),
		r(404, dsv.CodeNotFound, "GET", at("NEVER")+"/versions", ""),
		r(404, dsv.CodeNotFound, "DELETE", at("GONE"), ""),
		r(404, dsv.CodeNotFound, "POST", at("NEVER")+"/undelete", ""),
		r(404, dsv.CodeNotFound, "POST", at("NEVER")+"/destroy", `{"all":true}`),
		r(410, dsv.CodeDestroyed, "GET", at("KEY")+"?version=1", ""),
		r(410, dsv.CodeDestroyed, "POST", at("DESTROYED")+"/undelete", ""),
		r(412, dsv.CodeVersionMismatch, "PUT", at("KEY"), `{"text":"x"}`, `If-Match: "1"`),
		r(412, dsv.CodeVersionMismatch, "PUT", at("KEY"), `{"text":"x","if_version":7}`),
		r(412, dsv.CodeVersionMismatch, "DELETE", at("KEY"), "", `If-Match: "3"`),
		r(409, dsv.CodeExists, "PUT", at("KEY")+"", `{"text":"x"}`, "If-None-Match: *"),
		{"PUT", at("KEY"), `{"text":"another"}`, []string{"Idempotency-Key: used"}, 422, dsv.CodeIdempotencyReuse, "Idempotency-Key", 0},
		{"POST", "/v1/ns/a/batch", `{"operations":[{"op":"put","key":"KEY","text":"x"},{"op":"create","key":"NEW","text":"x"},{"op":"update","key":"NEVER","text":"x"}]}`, nil, 404, dsv.CodeNotFound, "", 3},
		{"POST", "/v1/ns/a/batch", `{"operations":[{"op":"put","key":"KEY","text":"x"},{"op":"create","key":"KEY2","text":"x","if_version":5}]}`, nil, 412, dsv.CodeVersionMismatch, "", 2},
		{"POST", "/v1/ns/a/batch", `{"operations":[{"op":"get","key":"KEY"},{"op":"get","key":"GONE"}]}`, nil, 404, dsv.CodeNotFound, "", 2},
	}
}

const maxValue = 256 << 10 // configured here, so that the table stays quick

func TestBadInput(t *testing.T) {
	n := apitest.Serve(t, func(c *api.Config) { c.MaxValue = maxValue })
	token := n.Token(auth.AllVerbs, "")
	wantRefused(t, n, token, slices.Concat(badNames(), badParameters(), badValues(), badOthers()))
	if got := n.Writes(); got != 0 {
		t.Errorf("%d writes reached the log", got)
	}
}

func TestRefusalsForWhatIsStored(t *testing.T) {
	n := apitest.Serve(t, nil)
	token := n.Token(auth.AllVerbs, "")
	const at = "/v1/ns/a/secrets/"
	for _, key := range []string{"KEY", "GONE", "DESTROYED"} {
		apitest.MustStatus(t, apitest.Call(t, n, "POST", at+key, token, `{"text":"v1"}`), 201)
	}
	apitest.MustStatus(t, apitest.Call(t, n, "PUT", at+"KEY", token, `{"text":"v2"}`, "Idempotency-Key: used"), 200)
	apitest.MustStatus(t, apitest.Call(t, n, "POST", at+"KEY/destroy", token, `{"versions":[1]}`), 204)
	apitest.MustStatus(t, apitest.Call(t, n, "DELETE", at+"GONE", token, ""), 204)
	apitest.MustStatus(t, apitest.Call(t, n, "POST", at+"DESTROYED/destroy", token, `{"all":true}`), 204)

	const history = "/v1/ns/a/history"
	entries := func() (h struct{ Entries []any }) {
		n.Cluster.Must(json.Unmarshal([]byte(apitest.Call(t, n, "GET", history, token, "").Text), &h))
		return h
	}
	before := entries()
	wantRefused(t, n, token, badForState())
	if after := entries(); len(before.Entries) == 0 || !reflect.DeepEqual(before, after) {
		t.Errorf("the history was %v, and is %v", before, after)
	}
}

func wantRefused(t *testing.T, n *apitest.Node, token string, table []bad) {
	for _, tt := range table {
		what := fmt.Sprintf("%s %.80s %.80q %.80q", tt.method, tt.path, tt.body, tt.headers)
		r := apitest.Call(t, n, tt.method, tt.path, token, tt.body, tt.headers...)
		if tt.method == "HEAD" {
			if r.StatusCode != tt.status || r.Header.Get("DSV-Code") != string(tt.code) {
				t.Errorf("%s: %d %s", what, r.StatusCode, r.Header.Get("DSV-Code"))
			}
			continue
		}
		if r.StatusCode != tt.status {
			t.Errorf("%s: %d %.200s, want %d", what, r.StatusCode, r.Text, tt.status)
			continue
		}
		p := apitest.MustProblem(t, r, tt.status, tt.code)
		if p.Field != tt.field || p.Index != tt.index || p.Detail == "" {
			t.Errorf("%s: field %q index %d, want %q %d: %s", what, p.Field, p.Index, tt.field, tt.index, p.Detail)
		}
	}
}

// TestGoodAtTheBounds is the other side: what is just allowed is taken.
func TestGoodAtTheBounds(t *testing.T) {
	n := apitest.Serve(t, func(c *api.Config) { c.MaxValue = maxValue })
	token := n.Token(auth.AllVerbs, "")
	ns := strings.TrimSuffix(strings.Repeat(long(64)+"%2F", 8), "%2F")
	for i, tt := range []struct {
		body    string
		headers []string
		size    int
	}{
		{`{"text":"` + long(maxValue) + `"}`, nil, maxValue},
		{`{"value":"` + base64.StdEncoding.EncodeToString(make([]byte, maxValue)) + `"}`, nil, maxValue},
		{strings.Repeat("\x00", maxValue), []string{"Content-Type: application/octet-stream"}, maxValue},
		{"", []string{"Content-Type: application/octet-stream", "Idempotency-Key: " + long(128)}, 0},
		{` { "text" : "` + strings.Repeat(`\n`, 1000) + `" , "if_version" : 0 } ` + "\r\n\t", []string{"Content-Type: Application/JSON; charset=UTF-8"}, 1000},
		{`{"text":"\ud83d\ude00\u0000\/\b\f\r\t\\"}`, nil, 11},
		{`{"text":""}`, nil, 0},
	} {
		path := fmt.Sprintf("/v1/ns/%s/secrets/%s%d", ns, long(127), i)
		apitest.MustStatus(t, apitest.Call(t, n, "POST", path, token, tt.body, tt.headers...), 201)
		r := apitest.Call(t, n, "GET", path, token, "", "Accept: application/octet-stream")
		if len(r.Text) != tt.size {
			t.Errorf("%d: %d bytes back, want %d", i, len(r.Text), tt.size)
		}
	}
	// Without Content-Length the bound holds as well.
	r, err := http.NewRequest("PUT", n.URL+secretPath, io.MultiReader(bytes.NewReader(make([]byte, maxValue)), strings.NewReader("x")))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/octet-stream")
	r.Header.Set("Authorization", "Bearer "+token)
	if p := apitest.MustProblem(t, apitest.Do(t, n, r), 413, dsv.CodeTooLarge); p.Field != "value" {
		t.Errorf("%+v", p)
	}
}
