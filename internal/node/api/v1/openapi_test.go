package v1_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

// fetchDoc reads the document the way a user does.
func fetchDoc(t *testing.T, n *apitest.Node) doc {
	t.Helper()
	r := apitest.Call(t, n, "GET", "/v1/openapi.json", "", "")
	apitest.MustStatus(t, r, 200)
	var d doc
	if err := json.Unmarshal([]byte(r.Text), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// operations calls f for every operation of the document.
func (d doc) operations(f func(method, path string, op map[string]any)) {
	for path, item := range d["paths"].(map[string]any) {
		for method, op := range item.(map[string]any) {
			f(strings.ToUpper(method), path, op.(map[string]any))
		}
	}
}

func TestDocumentAndRoutesAreTheSame(t *testing.T) {
	n := apitest.Serve(t, nil)
	d := fetchDoc(t, n)
	var inDoc, inTable, ids []string
	d.operations(func(method, path string, op map[string]any) {
		inDoc = append(inDoc, method+" "+path)
		ids = append(ids, op["operationId"].(string))
		for _, p := range list(op["parameters"]) {
			if q := d.deref(p); q["in"] == "path" && !strings.Contains(path, "{"+q["name"].(string)+"}") {
				t.Errorf("%s %s: parameter %v stands not in the path", method, path, q["name"])
			}
		}
	})
	for _, rt := range n.Routes() {
		inTable = append(inTable, rt.Method+" "+rt.Pattern)
	}
	for _, s := range inDoc {
		if !slices.Contains(inTable, s) {
			t.Errorf("%s is documented and not served", s)
		}
	}
	for _, s := range inTable {
		if !slices.Contains(inDoc, s) {
			t.Errorf("%s is served and not documented", s)
		}
	}
	slices.Sort(ids)
	if len(slices.Compact(slices.Clone(ids))) != len(ids) {
		t.Errorf("an operationId stands twice: %v", ids)
	}
}

func list(v any) []any {
	l, _ := v.([]any)
	return l
}

// contents calls f for every media type with its examples.
func (d doc) contents(holder map[string]any, f func(mediaType string, schema any, examples []any)) {
	content, _ := holder["content"].(map[string]any)
	for mt, m := range content {
		c := m.(map[string]any)
		var examples []any
		if e, ok := c["example"]; ok {
			examples = append(examples, e)
		}
		more, _ := c["examples"].(map[string]any)
		for _, e := range more {
			examples = append(examples, e.(map[string]any)["value"])
		}
		f(mt, c["schema"], examples)
	}
}

func TestEveryExampleFitsItsSchema(t *testing.T) {
	n := apitest.Serve(t, nil)
	d := fetchDoc(t, n)
	seen := 0
	hold := func(what string, holder map[string]any) {
		d.contents(holder, func(mt string, schema any, examples []any) {
			if mt == "application/octet-stream" || what == "GET /v1/openapi.json 200" {
				return
			}
			if len(examples) == 0 {
				t.Errorf("%s: no example of %s", what, mt)
			}
			for _, e := range examples {
				seen++
				if err := d.check(schema, e, what); err != nil {
					t.Error(err)
				}
			}
		})
	}
	d.operations(func(method, path string, op map[string]any) {
		what := method + " " + path
		if body, ok := op["requestBody"].(map[string]any); ok {
			hold(what+" body", body)
		}
		for status, r := range op["responses"].(map[string]any) {
			hold(what+" "+status, d.deref(r))
		}
	})
	if seen < 50 {
		t.Errorf("only %d examples", seen)
	}
}

// TestDocumentedRequestsAreTaken sends every example of a body, and asks for
// every documented query parameter.
func TestDocumentedRequestsAreTaken(t *testing.T) {
	n := apitest.Serve(t, nil)
	d := fetchDoc(t, n)
	token := n.Token(auth.AllVerbs, "")
	d.operations(func(method, path string, op map[string]any) {
		url := strings.NewReplacer("{ns}", "a", "{key}", "K", "{id}", dsv.TxIDOf(0, 0, "n1", nil).String()).Replace(path)
		if body, ok := op["requestBody"].(map[string]any); ok {
			d.contents(body, func(mt string, _ any, examples []any) {
				for _, e := range examples {
					b, _ := json.Marshal(e)
					r := apitest.Call(t, n, method, url, token, string(b), "DSV-Signature: 0123456789abcdef.AAAA")
					if r.StatusCode == 400 || r.StatusCode == 415 || r.StatusCode == 413 {
						t.Errorf("%s %s %s: %d %s", method, path, b, r.StatusCode, r.Text)
					}
				}
			})
		}
		for _, p := range list(op["parameters"]) {
			q := d.deref(p)
			if q["in"] != "query" {
				continue
			}
			r := apitest.Call(t, n, method, url+"?"+q["name"].(string)+"=%00", token, "")
			if strings.Contains(r.Text, "is not a parameter") {
				t.Errorf("%s %s: %v is documented and refused", method, path, q["name"])
			}
		}
	})
}

// checkReply holds a real answer against the document: its status, body and
// headers.
func checkReply(t *testing.T, d doc, pattern string, r apitest.Reply) {
	t.Helper()
	what := r.Request.Method + " " + pattern + " " + http.StatusText(r.StatusCode)
	code := string([]byte{byte('0' + r.StatusCode/100), byte('0' + r.StatusCode/10%10), byte('0' + r.StatusCode%10)})
	resp := d.deref(d.at("paths", pattern, strings.ToLower(r.Request.Method), "responses", code))
	if resp == nil {
		t.Errorf("%s: %s is not documented: %s", what, code, r.Text)
		return
	}
	declared, _ := resp["headers"].(map[string]any)
	for name := range r.Header {
		if strings.HasPrefix(name, "Dsv-") && r.StatusCode < 300 && !slices.ContainsFunc(keys(declared), func(s string) bool { return http.CanonicalHeaderKey(s) == name }) {
			t.Errorf("%s: header %s is not documented", what, name)
		}
	}
	mt, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	if r.Text == "" {
		return
	}
	content, _ := resp["content"].(map[string]any)
	c, ok := content[mt].(map[string]any)
	if !ok {
		t.Errorf("%s: %s is not documented", what, mt)
		return
	}
	if mt == "text/plain" || mt == "application/octet-stream" {
		return
	}
	body, err := parse(r.Text)
	if err == nil {
		err = d.check(c["schema"], body, what)
	}
	if err != nil {
		t.Errorf("%v: %s", err, r.Text)
	}
}

func keys(m map[string]any) []string {
	var out []string
	for k := range m {
		out = append(out, k)
	}
	return out
}

const (
	secretPattern = "/v1/ns/{ns}/secrets/{key}"
	batchPattern  = "/v1/ns/{ns}/batch"
)

// TestAnswersFitTheDocument runs a play that gets every 2xx answer and most
// refusals, and holds each against the document.
func TestAnswersFitTheDocument(t *testing.T) {
	n := apitest.Serve(t, nil)
	d := fetchDoc(t, n)
	token := n.Token(auth.AllVerbs, "")
	got := map[string]bool{}
	jwt := trustIssuer(n)
	roleID, secretID, _ := strings.Cut(strings.TrimPrefix(token, "dsv."), ".")
	child, err := apitest.NewClient(t, token, n).CreateChildToken(t.Context(), time.Hour)
	n.Cluster.Must(err)
	ofChild := `{"token":"` + string(child.Token.Reveal()) + `"}`
	written, err := n.Cluster.Nodes[0].Put(core.Path("other", "K"), "x")
	n.Cluster.Must(err)
	for _, s := range []struct {
		method, pattern, suffix, body string
		status                        int
		headers                       []string
	}{
		{"POST", secretPattern, "", `{"text":"x"}`, 201, nil},
		{"POST", secretPattern, "", `{"text":"x"}`, 409, nil},
		{"PUT", secretPattern, "", `{"text":"y"}`, 200, nil},
		{"PUT", secretPattern, "", `{"text":"y"}`, 200, nil}, // unchanged
		{"PUT", secretPattern, "", `{"text":"z"}`, 412, []string{`If-Match: "9"`}},
		{"PUT", secretPattern, "", `{"text":"z"}`, 409, []string{"If-None-Match: *"}},
		{"GET", secretPattern, "", "", 200, nil},
		{"GET", secretPattern, "?consistency=local", "", 200, nil},
		{"GET", secretPattern, "", "", 200, []string{"Accept: application/octet-stream"}},
		{"GET", secretPattern, "?version=7", "", 404, nil},
		{"GET", secretPattern, "?x=7", "", 400, nil},
		{"HEAD", secretPattern, "?consistency=local", "", 200, nil},
		{"GET", secretPattern + "/versions", "", "", 200, nil},
		{"GET", secretPattern + "/shards", "", "", 200, nil},
		{"GET", "/v1/ns/{ns}/secrets", "?limit=1", "", 200, nil},
		{"DELETE", secretPattern, "", "", 204, nil},
		{"DELETE", secretPattern, "", "", 404, nil},
		{"GET", "/v1/ns/{ns}/secrets", "?deleted=true&history=true", "", 200, nil},
		{"GET", "/v1/ns/{ns}/secrets", "?last_change=yes", "", 400, nil},
		{"GET", "/v1/ns/{ns}/history", "?limit=1", "", 200, nil},
		{"GET", "/v1/ns/{ns}/history", "?before=soon", "", 400, nil},
		{"POST", secretPattern + "/undelete", "", "", 200, nil},
		{"POST", secretPattern + "/undelete", "", "", 409, nil},
		{"GET", "/v1/ns/{ns}/rollback", "?at=2000-01-01T00:00:00Z", "", 200, nil},
		{"GET", "/v1/ns/{ns}/rollback", "", "", 400, nil},
		{"POST", batchPattern, "", `{"operations":[{"op":"get","key":"K"},{"op":"get","key":"K2"}]}`, 404, nil},
		{"POST", batchPattern, "", `{"operations":[{"op":"get","key":"K"}]}`, 200, nil},
		{"POST", batchPattern, "", `{"operations":[{"op":"put","key":"K","text":"q"},{"op":"create","key":"K2","text":""}]}`, 200, nil},
		{"POST", secretPattern + "/destroy", "", `{"versions":[1]}`, 204, nil},
		{"GET", secretPattern, "?version=1", "", 410, nil},
		{"PUT", secretPattern, "", `x`, 415, []string{"Content-Type: text/plain"}},
		{"GET", "/v1/operations/{id}", "", "", 200, nil},
		{"POST", "/v1/keys/rotate", "", "", 403, []string{"DSV-Signature: 0123456789abcdef.AAAA"}},
		{"PUT", "/v1/keepers", "", `{"threshold":2,"keepers":[{"keeper":"k1","addr":"a:1"},{"keeper":"k2","addr":"b:1"}]}`, 403, []string{"DSV-Signature: 0123456789abcdef.AAAA"}},
		{"POST", "/v1/settings", "", `{"type":"token","id":"0123456789abcdef","revision":2,"author":"0123456789abcdef","signature":"AAAA"}`, 403, nil},
		{"GET", "/v1/policy", "", "", 200, nil},
		{"GET", "/v1/whoami", "", "", 200, nil},
		{"GET", "/v1/access/who", "?namespace=team-a&key=K", "", 200, nil},
		{"GET", "/v1/access/who", "?namespace=team-a", "", 400, nil},
		{"GET", "/v1/access/review", "?target=team-*&since=30d&use=false", "", 200, nil},
		{"GET", "/v1/access/review", "?at=1h&since=2h", "", 400, nil},
		{"GET", "/v1/access/explain", "?namespace=team-a&key=K", "", 200, nil},
		{"GET", "/v1/access/explain", "?namespace=team-a&key=K&role=a&token=b", "", 400, nil},
		{"GET", "/v1/tokens", "", "", 200, nil},
		{"GET", "/v1/tokens", "?where=name=a&where=verb=read&limit=201", "", 400, nil},
		{"POST", "/v1/store/verify", "", "", 200, nil},
		{"POST", "/v1/store/verify", "?reload=1", "", 200, nil},
		{"POST", "/v1/store/verify", "?reload=x", "", 400, nil},
		{"PUT", "/v1/ns/{ns}/inherits", "?dry_run=true", `{"inherits":["other"]}`, 200, nil},
		{"PUT", "/v1/ns/{ns}/inherits", "", `{"inherits":["other"]}`, 200, nil},
		{"PUT", "/v1/ns/{ns}/inherits", "", `{}`, 400, nil},
		{"PUT", "/v1/ns/{ns}/inherits", "", `{"inherits":["a//b"]}`, 400, nil},
		{"PUT", "/v1/ns/{ns}/inherits", "", `{"layers":[]}`, 400, nil},
		{"GET", "/v1/ns/{ns}/inherits", "", "", 200, nil},
		{"GET", "/v1/ns/{ns}/history", "", "", 200, nil},
		{"GET", "/v1/ns/{ns}/environment", "?only=K&only=NONE", "", 200, nil},
		{"GET", "/v1/ns/{ns}/environment", "?inherits=a,b", "", 409, nil},
		{"GET", "/v1/ns/{ns}/environment", "?inherits=", "", 400, nil},
		{"GET", "/v1/ns/{ns}/environment-secrets", "?consistency=local", "", 200, nil},
		{"GET", "/v1/ns/{ns}/environment-secrets/{key}", "", "", 200, []string{"Accept: application/octet-stream"}},
		{"GET", "/v1/ns/{ns}/environment-watch", "", "", 200, []string{"Accept: application/json"}},
		{"GET", "/v1/ns/{ns}/effect", "?op=purge&only=K", "", 200, nil},
		{"GET", "/v1/ns/{ns}/effect", "?op=get", "", 400, nil},
		{"GET", "/v1/cluster/environments", "?layer=other", "", 200, nil},
		{"DELETE", "/v1/ns/{ns}/inherits", "", "", 200, nil},
		{"GET", "/v1/ns", "?below=team-a", "", 200, nil},
		{"GET", "/v1/cluster/secrets", "?limit=1", "", 200, nil},
		{"GET", "/v1/cluster/secrets", "?below=", "", 400, nil},
		{"GET", "/v1/cluster/secrets", "?after=a:", "", 400, nil},
		{"POST", "/v1/ns/{ns}/erase", "", `{"dry_run":true}`, 400, nil},
		{"POST", "/v1/token/children", "", `{"namespace":""}`, 400, nil},
		{"POST", "/v1/token/children", "", `{"namespace":null}`, 400, nil},
		{"GET", "/v1/ns/watch", "?below=team-a", "", 200, nil},
		{"GET", "/v1/ns/{ns}/watch", "?from=0:0", "", 200, []string{"Accept: application/json"}},
		{"POST", "/v1/ns/{ns}/env", "", `{"text":"A=enc(A)\nK=secret(K)","values":{"A":{"text":"a"}}}`, 200, nil},
		{"POST", "/v1/ns/{ns}/env", "?answer=values", "K=secret(K)", 200, []string{"Content-Type: application/octet-stream"}},
		{"POST", "/v1/ns/{ns}/env", "?dry_run=true", `{"text":"A=secret(NONE)"}`, 200, nil},
		{"POST", "/v1/ns/{ns}/env", "", `{"text":"A=secret(NONE)"}`, 404, nil},
		{"POST", "/v1/ns/{ns}/env", "", strings.Repeat("A\n", 50_001), 413, []string{"Content-Type: application/octet-stream"}},
		{"POST", "/v1/ns/{ns}/env", "", `{"text":"A=enc('b')"}`, 409, nil},
		{"POST", "/v1/ns/{ns}/env", "", `{"text":"A=enc(NEW)"}`, 422, nil},
		{"POST", "/v1/login", "", `{"issuer":"ci","binding":"deploy","jwt":"` + jwt + `"}`, 200, nil},
		{"POST", "/v1/login", "", `{"jwt":"another"}`, 403, nil},
		{"POST", "/v1/login", "", `{}`, 400, nil},
		{"GET", "/v1/login/mode", "?iss=a&aud=b", "", 200, nil},
		{"POST", "/v1/login/approle", "", `{"role_id":"` + roleID + `","secret_id":"` + secretID + `"}`, 200, nil},
		{"POST", "/v1/token/children", "", `{"ttl_seconds":9007199254740991}`, 200, nil},
		{"POST", "/v1/token/children", "", `{"verbs":[]}`, 400, nil},
		{"POST", "/v1/token/children/lookup", "", ofChild, 200, nil},
		{"POST", "/v1/token/children/lookup", "", `{"token":"dsv.p.AAAA"}`, 404, nil},
		{"POST", "/v1/token/children/revoke", "", ofChild, 204, nil},
		{"POST", "/v1/token/revoke", "", "", 400, nil},
		{"GET", "/v1/audit/events", "?namespace=a&key=K&outcome=failed", "", 200, nil},
		{"GET", "/v1/audit/events", "?key=K", "", 400, nil},
		{"GET", "/v1/audit/events", "?operation=reed", "", 400, nil},
		{"GET", "/v1/audit/events", "?since=today", "", 400, nil},
		{"GET", "/v1/audit/events", "?limit=1001", "", 400, nil},
		{"GET", "/v1/audit/reads", "?by=secret", "", 200, nil},
		{"GET", "/v1/audit/reads", "?by=day", "", 400, nil},
		{"GET", "/v1/audit/readers", "?namespace=a&key=K", "", 200, nil},
		{"GET", "/v1/audit/readers", "?until=1h", "", 400, nil},
		{"GET", "/v1/audit/records", "", "", 200, nil},
		{"GET", "/v1/audit/chains", "", "", 200, nil},
		{"GET", "/v1/settings", "", "", 200, nil},
		{"GET", "/v1/cluster", "", "", 200, nil},
		{"GET", "/livez", "", "", 200, nil},
		{"GET", "/readyz", "?verbose", "", 200, nil},
		{"GET", "/readyz", "?for=write", "", 200, nil},
		{"GET", "/readyz", "?for=reed", "", 400, nil},
		{"GET", "/readyz", "?for=read&for=write", "", 400, nil},
		{"HEAD", "/livez", "", "", 200, nil},
		{"HEAD", "/readyz", "", "", 200, nil},
		{"GET", "/metrics", "", "", 200, nil},
		{"HEAD", "/metrics", "", "", 200, nil},
		{"GET", "/v1/openapi.json", "", "", 200, nil},
		{"POST", "/v1/ns/{ns}/erase", "?recursive=true", "", 200, nil},
	} {
		url := strings.NewReplacer("{ns}", "team-a%2Fapp", "{key}", "K", "{id}", written.Operation).Replace(s.pattern) + s.suffix
		r := apitest.Call(t, n, s.method, url, token, s.body, s.headers...)
		apitest.MustStatus(t, r, s.status)
		checkReply(t, d, s.pattern, r)
		got[s.method+" "+s.pattern] = true
	}
	playMetadata(t, d, got)
	for _, rt := range n.Routes() {
		if name := rt.Method + " " + rt.Pattern; !got[name] {
			t.Errorf("no answer of %s was held against the document", name)
		}
	}
	for _, e := range []*dsv.Error{
		{Kind: dsv.KindUnavailable, Code: dsv.CodeNotEnoughShards, Detail: "x", Need: 3, Silent: []string{"n1"}, RetryAfter: time.Second},
		{Kind: dsv.KindUnavailable, Code: dsv.CodeLogUnavailable, Detail: "x", Phase: dsv.PhaseOrdering},
		{Kind: dsv.KindUnknownOutcome, Code: dsv.CodeOutcomeUnknown, Detail: "x", Operation: "op"},
		{Kind: dsv.KindDiskFull, Code: dsv.CodeDiskFull, Detail: "x"},
		{Kind: dsv.KindUnprocessable, Code: dsv.CodeIdempotencyReuse, Detail: "x", Faults: []dsv.Fault{{Line: 1, Name: "A", Code: "exists", Detail: "y"}}},
		{Kind: dsv.KindInternal},
	} {
		n.FailWith(e)
		checkReply(t, d, secretPattern, apitest.Call(t, n, "PUT", "/v1/ns/a/secrets/K", token, `{"text":"x"}`))
	}
	n.Intercept(func(c *api.Call, _ func(*api.Call) error) error { return apitest.Answer(c, fullStatus()) })
	checkReply(t, d, "/v1/cluster", apitest.Call(t, n, "GET", "/v1/cluster", token, ""))
}

// trustIssuer sets up the binding ci/deploy, and returns a JWT that logs in with it.
func trustIssuer(n *apitest.Node) string {
	const url = "https://ci.invalid"
	key := issuer.NewKey("ES256")
	role := n.Cluster.PutRole(dsv.PolicyItem{Name: "deploy"}, core.Rules("a=read"))
	for _, s := range []*auth.Setting{
		crypt.Must(auth.IssuerSetting(dsv.Issuer{Name: "ci", Kind: dsv.IssuerJWT, Issuer: url, Keys: issuer.JWKS(key)})),
		crypt.Must(auth.BindingSetting(dsv.Binding{
			Name: "deploy", Issuer: "ci", Role: role.Name, Audiences: []string{"dsv"}, Claims: map[string][]string{"sub": {"job"}},
		})),
	} {
		n.Cluster.Nodes[0].Applied(commitlog.Control, n.Cluster.Append(commitlog.Control, n.Cluster.Signed(s)))
	}
	return key.Sign(issuer.Claims{"iss": url, "sub": "job", "aud": "dsv"})
}

func fullStatus() dsv.Status {
	at := dsv.Time{Time: time.Now()}
	return dsv.Status{
		Cluster: "c1", Node: "n1", Software: "0.1", State: "degraded", Why: []string{"n2 is down"}, Quorum: dsv.Quorum{K: 3, N: 5, W: 4}, Reachable: 4, Margin: 1,
		Members:    []dsv.MemberStatus{{Node: "n1", Addr: "h:1", State: "alive", Lag: -1, RTT: 1.5, LastSeen: at, Shards: 7, Holes: -1, MustRun: []string{}}, {Node: "n2", State: "dead", MustRun: []string{"n1 does not answer"}}},
		Keepers:    []dsv.KeeperStatus{{Keeper: "k1", Addr: "h:2", Reachable: true, Holds: true, Generation: 2, LastSeen: at}, {Keeper: "k2", Problem: "refused"}},
		Log:        dsv.LogStatus{Brokers: []string{"b:9092"}, Available: true, Good: true, OldestWait: 1},
		Partitions: []dsv.PartitionStatus{{Partition: 1, Applied: 9, End: -1, T: at, Digest: "ab"}, {Partition: 2, Diverged: "gap"}},
		Alarms:     []string{},
		Warnings:   []string{},
	}
}
