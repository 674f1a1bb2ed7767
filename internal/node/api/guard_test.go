package api_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// untouchable is a body that must not be read.
type untouchable struct{ read bool }

func (u *untouchable) Read([]byte) (int, error) { u.read = true; return 0, io.ErrUnexpectedEOF }
func (u *untouchable) Close() error             { return nil }

// pathOf fills a pattern with names.
func pathOf(rt api.Route, ns, key string) string {
	id := "0123456789abcdef"
	if strings.Contains(rt.Pattern, "operations") {
		id = dsv.TxIDOf(1, 0, "n1", nil).String()
	}
	return strings.NewReplacer("{ns}", ns, "{key}", key, "{id}", id).Replace(rt.Pattern)
}

type refusal struct {
	status int
	body   string
	read   bool
}

// send asks for a route with a body that must stay unread.
func send(h http.Handler, rt api.Route, path, token string, header http.Header) refusal {
	body := &untouchable{}
	r := httptest.NewRequest(rt.Method, path, body)
	r.Header.Set("Accept", "application/json") // a watch ends then
	r.ContentLength = 1 << 30
	if header != nil {
		r.Header = header.Clone()
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-Request-ID", "fixed")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return refusal{w.Code, w.Body.String(), body.read}
}

// TestEveryRouteHasAGuard walks the router, not the table: a handler that came
// by another way than the table is found.
func TestEveryRouteHasAGuard(t *testing.T) {
	n := apitest.Serve(t, nil)
	table := map[string]api.Route{}
	for _, rt := range n.Routes() {
		table[rt.Method+" "+rt.Pattern] = rt
	}
	walked := api.WalkRoutes(t, n.Server)
	if len(walked) != len(table) {
		t.Errorf("router has %d routes, table %d", len(walked), len(table))
	}
	for _, name := range walked {
		rt, ok := table[name]
		if !ok {
			t.Errorf("%s is served but stands in no table", name)
			continue
		}
		if rt.Guard == api.Closed {
			t.Errorf("%s has no guard", name)
		}
		if (rt.Guard == api.Secret || rt.Guard == api.Namespace) && rt.Verbs == 0 {
			t.Errorf("%s asks for no verb", name)
		}
		if rt.Guard == api.Public && rt.Write {
			t.Errorf("%s is public and writes", name)
		}
	}
}

func TestRoutesTimesRoles(t *testing.T) {
	n := apitest.Serve(t, nil)
	h := n.Server.Handler()
	everything := auth.AllVerbs
	owner := n.Token(everything, "team-a")
	apitest.MustStatus(t, apitest.Call(t, n, "POST", "/v1/ns/team-a/secrets/THERE", owner, `{"text":"x"}`), 201)

	var handled atomic.Int64
	n.Intercept(func(c *api.Call, handle func(*api.Call) error) error {
		if !strings.HasPrefix(c.Route.Pattern, "/v1/audit/") { // Their handlers ask for the right.
			handled.Add(1)
		}
		return handle(c)
	})
	right := map[api.Guard]string{
		api.Authenticated: n.Token(auth.List|auth.Watch, "elsewhere"), api.Observe: n.Token(auth.Observe, "elsewhere"),
		api.Namespace: owner, api.Secret: owner,
	}
	for _, rt := range n.Routes() {
		name := rt.Method + " " + rt.Pattern
		if rt.Guard == api.Signed {
			continue // no token opens these: see TestBadInput in v1
		}
		if rt.Guard == api.Public {
			if got := send(h, rt, rt.Pattern, "", nil); got.status/100 != 2 || got.read {
				t.Errorf("%s: public answers %d, body read %v", name, got.status, got.read)
			}
			continue
		}
		there, absent := pathOf(rt, "team-a", "THERE"), pathOf(rt, "team-a", "ABSENT")
		before := handled.Load()
		for role, token := range map[string]string{
			"none": "", "garbage": "x", "unknown": string(auth.NewToken().Text().Reveal()), "upper": strings.ToUpper(owner),
		} {
			a, b := send(h, rt, there, token, nil), send(h, rt, absent, token, nil)
			if a.status != 401 || a != b || a.read {
				t.Errorf("%s as %s: %+v and %+v, want the same 401 with the body unread", name, role, a, b)
			}
		}
		denied := map[string]string{}
		if rt.Guard != api.Authenticated && rt.Guard != api.Observe {
			denied["other namespace"] = n.Token(everything, "team-ab", "team-b", "team-a/sub")
		}
		switch rt.Guard {
		case api.Observe:
			denied["no observe"] = n.Token(everything&^auth.Observe, "")
		case api.Secret:
			denied["verb missing"] = n.Token(everything&^rt.Verbs, "team-a")
		case api.Namespace:
			denied["verbs missing"] = n.Token(everything&^rt.Verbs, "team-a")
		}
		allowed := right[rt.Guard]
		if rt.Guard == api.Authenticated && strings.Contains(rt.Pattern, "{ns}") { // The gateway asks for a right there.
			allowed = owner
		}
		if rt.Pattern == "/v1/access/review" { // Who has used a right takes the verb audit too.
			there += "?use=false"
			absent = there
		}
		if strings.HasPrefix(rt.Pattern, "/v1/audit/") { // Their handlers ask for the right.
			denied["no audit"] = n.Token(everything&^auth.Audit, "")
			denied["other namespace"] = n.Token(everything, "team-ab", "team-b", "team-a/sub")
			if rt.Pattern == "/v1/audit/chains" {
				denied["not all namespaces"] = owner
				allowed = n.Token(auth.Audit, "")
			} else {
				there += "?namespace=team-a&key=THERE"
				absent += "?namespace=team-a&key=ABSENT"
				allowed = n.Token(auth.Audit, "team-a")
			}
			if got := send(h, rt, rt.Pattern, denied["no audit"], nil); got.status != 403 {
				t.Errorf("%s without the verb and without a filter: %+v", name, got)
			}
		}
		for role, token := range denied {
			a, b := send(h, rt, there, token, nil), send(h, rt, absent, token, nil)
			if a.status != 403 || a != b || a.read {
				t.Errorf("%s as %s: %+v and %+v, want the same 403 with the body unread", name, role, a, b)
			}
		}
		if after := handled.Load(); after != before {
			t.Errorf("%s: refused callers reached the handler", name)
		}
		if got := send(h, rt, there, allowed, nil); got.status == 401 || got.status == 403 {
			t.Errorf("%s: the right caller gets %d %s", name, got.status, got.body)
		}
	}
}

func TestPutNeedsTheVerbsOfWhatItMayDo(t *testing.T) {
	n := apitest.Serve(t, nil)
	h := n.Server.Handler()
	put := api.Route{Method: "PUT"}
	create, update := n.Token(auth.Create, "a"), n.Token(auth.Update, "a")
	both := n.Token(auth.Create|auth.Update, "a")
	onlyNew := http.Header{"If-None-Match": {"*"}}
	for _, tt := range []struct {
		name, path, token string
		header            http.Header
		denied            bool
	}{
		{"update with update", "/v1/ns/a/secrets/K", update, nil, false},
		{"update with create", "/v1/ns/a/secrets/K", create, nil, true},
		{"upsert with update", "/v1/ns/a/secrets/K?upsert=true", update, nil, true},
		{"upsert with create", "/v1/ns/a/secrets/K?upsert=true", create, nil, true},
		{"upsert with both", "/v1/ns/a/secrets/K?upsert=true", both, nil, false},
		{"if none match with update", "/v1/ns/a/secrets/K", update, onlyNew, true},
		{"if none match with create", "/v1/ns/a/secrets/K", create, onlyNew, false},
		{"twice, upsert=false first", "/v1/ns/a/secrets/K?upsert=false&upsert=true", update, nil, false}, // 400 later
		{"not upsert", "/v1/ns/a/secrets/K?upsert=false", create, nil, true},
	} {
		got := send(h, put, tt.path, tt.token, tt.header)
		if (got.status == 403) != tt.denied {
			t.Errorf("%s: %d %s", tt.name, got.status, got.body)
		}
	}
	if writes := n.Writes(); writes != 0 {
		t.Errorf("%d writes took place", writes)
	}
}

func TestBatchOperationsAreAuthorizedOneByOne(t *testing.T) {
	n := apitest.Serve(t, nil)
	token := n.Token(auth.Create, "a")
	r := apitest.Call(t, n, "POST", "/v1/ns/a/batch", token, `{"operations":[{"op":"create","key":"A","text":"1"},{"op":"delete","key":"B"}]}`)
	p := apitest.MustProblem(t, r, 403, "denied")
	if p.Index != 2 || n.Writes() != 0 {
		t.Errorf("index %d, batches %d", p.Index, n.Writes())
	}
	r = apitest.Call(t, n, "POST", "/v1/ns/a/batch", token, `{"operations":[{"op":"put","key":"A","text":"1"}]}`)
	apitest.MustProblem(t, r, 403, "denied")
}

func TestSealedAnswersProbesAlone(t *testing.T) {
	n := apitest.Serve(t, nil)
	reason := "1 of 2 keepers hold this node's share"
	n.Sealed.Store(&reason)
	token := n.Token(auth.AllVerbs, "")
	for _, rt := range n.Routes() {
		got := send(n.Server.Handler(), rt, pathOf(rt, "a", "K"), token, nil)
		switch {
		case rt.Pattern == "/readyz":
			if got.status != 503 || !strings.Contains(got.body, "[-]seal failed: "+reason) {
				t.Errorf("readyz: %d %q", got.status, got.body)
			}
		case rt.Guard == api.Public:
			if got.status != 200 {
				t.Errorf("%s: %d", rt.Pattern, got.status)
			}
		default:
			var p struct{ Code, Detail string }
			if rt.Method != "HEAD" {
				_ = json.Unmarshal([]byte(got.body), &p)
			}
			if got.status != 503 || got.read || rt.Method != "HEAD" && (p.Code != "sealed" || !strings.Contains(p.Detail, reason)) {
				t.Errorf("%s %s: %+v", rt.Method, rt.Pattern, got)
			}
		}
	}
	n.Sealed.Store(nil)
	apitest.MustStatus(t, apitest.Call(t, n, "GET", "/readyz", "", ""), 200)
	n.Sealed.Store(new("the node has stopped"))
	apitest.MustProblem(t, apitest.Call(t, n, "GET", "/v1/cluster", token, ""), 503, "sealed")
	apitest.MustStatus(t, apitest.Call(t, n, "GET", "/readyz", "", ""), 503)
}

// TestRoutesTimesRoles believes the table of routes. So these are named here: all others ask for a right.
// The routes of the audit log do so in their handlers, which TestRoutesTimesRoles checks too.
func TestRoutesThatAskForNoRight(t *testing.T) {
	got := map[api.Guard]string{}
	for _, rt := range apitest.Serve(t, nil).Routes() {
		got[rt.Guard] += " " + rt.Pattern
	}
	for guard, want := range map[api.Guard]string{
		api.Public: " /livez /livez /readyz /readyz /v1/openapi.json",
		api.Authenticated: " /v1/operations/{id} /v1/access/explain /v1/whoami" +
			" /v1/token/children /v1/token/children/lookup /v1/token/children/revoke /v1/token/revoke" +
			" /v1/audit/events /v1/audit/reads /v1/audit/readers /v1/audit/records /v1/audit/chains /v1/ns /v1/ns/watch" +
			" /v1/cluster/secrets /v1/ns/{ns}/env" +
			" /v1/ns/{ns}/inherits /v1/ns/{ns}/effect /v1/cluster/environments /v1/cluster/mounts /v1/ns/{ns}/mount",
	} {
		if got[guard] != want {
			t.Errorf("%q, want %q", got[guard], want)
		}
	}
}
