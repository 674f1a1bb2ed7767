package endtoend

import (
	"encoding/json"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/relay"
)

func TestTheRelayIsAnEndToEndClient(t *testing.T) {
	c := shared(t).honest(t)
	console := relay.New("relay.test", "prod", c)
	send := func(method, path, key, body string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(method, "http://relay.test"+path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+key)
		w := httptest.NewRecorder()
		console.ServeHTTP(w, r)
		return w
	}
	_, ticket, _ := strings.Cut(console.NewLink(), "ticket=")
	var session struct{ Token string }
	must(t, json.Unmarshal(send("POST", "/session", ticket, "").Body.Bytes(), &session))

	path := newPath()
	ns := "/v1/ns/" + url.PathEscape(path.NS.String())
	batch := func(fields string) string { return `{"operations": [{"key": "KEY", ` + fields + `}]}` }
	for _, step := range []struct{ method, path, body, want string }{
		{"POST", ns + "/batch", batch(`"op": "create", "value": ""`), `"version":1`},
		{"POST", ns + "/batch", batch(`"op": "put", "value": "dHdv", "due": "2020-01-01T00:00:00Z"`), `"version":2`},
		{"POST", ns + "/batch", batch(`"op": "set_metadata", "metadata": {"due": null, "labels": {"a": "b"}}`), `"results"`},
		{"POST", ns + "/batch", batch(`"op": "get"`), `"value":"dHdv"`},
		{"GET", ns + "/secrets/KEY?version=1", "", `"version":1`},
		{"GET", ns + "/secrets", "", `"a":"b"`},
		{"POST", ns + "/env?dialect=smart", `{"text": "A=secret(KEY)\n"}`, "A=two"},
		{"POST", ns + "/batch", batch(`"op": "put"`), "is missing"},
		{"POST", ns + "/batch", batch(`"op": "put", "text": "x"`), "unknown or malformed"},
		{"GET", ns + "/secrets/KEY?at=1h", "", "is not a parameter"},
		{"POST", "/v1/ns/open/batch", batch(`"op": "put", "value": "dHdv"`), `"unprotected"`},
		{"GET", "/v1/audit/events", "", `"needs_gateway"`},
	} {
		if w := send(step.method, step.path, "stranger", step.body); w.Code != 401 {
			t.Errorf("%+v: a stranger gets %d", step, w.Code)
		}
		if w := send(step.method, step.path, session.Token, step.body); !strings.Contains(w.Body.String(), step.want) {
			t.Errorf("%+v: %d %s", step, w.Code, w.Body)
		}
	}
	if found := wantValue(t, c, path, 2, "two"); !found.Due.IsZero() {
		t.Errorf("the due date %v has stayed", found.Due)
	}
}
