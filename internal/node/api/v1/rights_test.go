package v1_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// TestRightsOfEachRoute states the rights by hand, so that it does not depend on the table of routes. Each
// request is sent with every single verb and with all verbs but one, inside and outside the token's namespace.
func TestRightsOfEachRoute(t *testing.T) {
	const secrets = "/v1/ns/NS/secrets"
	const value = `{"text":"new"}`
	operation := dsv.TxIDOf(0, time.Now().UnixMicro(), "n1", nil).String()
	n := apitest.Serve(t, nil)
	owner := n.Token(auth.AllVerbs, "")
	tokens := map[auth.Verb]string{}
	for verb := auth.Create; verb <= auth.Observe; verb <<= 1 {
		for _, verbs := range []auth.Verb{verb, auth.AllVerbs &^ verb} {
			tokens[verbs] = n.Token(verbs, "own")
		}
	}
	for row, tt := range []struct {
		request, body string
		needs         auth.Verb // all of them
		anyNamespace  bool
		status        int
	}{
		{"GET /metrics", "", auth.Observe, true, 200},
		{"GET /v1/cluster", "", auth.Observe, true, 200},
		{"POST /v1/store/verify", "", auth.Observe, true, 200},
		{"GET /v1/tokens", "", auth.Observe, true, 200},
		{"GET /v1/operations/" + operation, "", 0, true, 200},
		{"GET /v1/ns", "", auth.List, true, 200},
		{"GET /v1/ns?below=NS", "", auth.List, false, 200},
		{"GET /v1/cluster/secrets?below=NS", "", auth.List, false, 200},
		{"POST /v1/ns/NS/erase", "", auth.List | auth.Destroy, false, 200},
		{"GET /v1/ns/watch?below=NS", "", auth.Watch, false, 200},
		{"GET /v1/ns/NS/watch", "", auth.Watch, false, 200},
		{"GET " + secrets, "", auth.List, false, 200},
		{"GET /v1/ns/NS/history", "", auth.History | auth.List, false, 200},
		{"GET /v1/ns/NS/rollback?at=1h", "", auth.History | auth.List, false, 200},
		{"POST " + secrets + "/NEW", value, auth.Create, false, 201},
		{"PUT " + secrets + "/LIVE", value, auth.Update, false, 200},
		{"PUT " + secrets + "/LIVE?upsert=true", value, auth.Create | auth.Update, false, 200},
		{"GET " + secrets + "/LIVE", "", auth.Read, false, 200},
		{"HEAD " + secrets + "/LIVE", "", auth.Read, false, 200},
		{"DELETE " + secrets + "/LIVE", "", auth.Delete, false, 204},
		{"GET " + secrets + "/LIVE/versions", "", auth.History, false, 200},
		{"GET " + secrets + "/LIVE/shards", "", auth.History, false, 200},
		{"POST " + secrets + "/LIVE/undelete", "", auth.Undelete, false, 409},
		{"POST " + secrets + "/LIVE/destroy", `{"all":true}`, auth.Destroy, false, 204},
		{"POST /v1/ns/NS/batch", `{"operations":[{"op":"get","key":"LIVE"}]}`, auth.Read, false, 200},
		{"POST /v1/ns/NS/batch", `{"operations":[{"op":"create","key":"NEW","text":""},{"op":"delete","key":"LIVE"}]}`,
			auth.Create | auth.Delete, false, 200},
		{"POST /v1/ns/NS/env", `{"text":"A=plain"}`, 0, true, 200},
		{"POST /v1/ns/NS/env", `{"text":"A=secret(LIVE)"}`, auth.Read, false, 200},
		{"POST /v1/ns/NS/env", `{"text":"NEW=enc('x')"}`, auth.Create, false, 200},
	} {
		status := func(token, ns, request, body string) int {
			method, path, _ := strings.Cut(strings.Replace(request, "NS", ns, 1), " ")
			r := httptest.NewRequest(method, path, strings.NewReader(body))
			r.Header.Set("Authorization", "Bearer "+token)
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("Accept", "application/json")
			w := httptest.NewRecorder()
			n.Server.Handler().ServeHTTP(w, r)
			return w.Code
		}
		for verbs, token := range tokens {
			own, other := fmt.Sprintf("own%%2F%d-%d", row, verbs), fmt.Sprintf("other%%2F%d-%d", row, verbs)
			for _, ns := range []string{own, other} {
				if got := status(owner, ns, "POST "+secrets+"/LIVE", `{"text":"old"}`); got != 201 {
					t.Fatalf("creating a secret: %d", got)
				}
				want := 403
				if verbs&tt.needs == tt.needs && (ns == own || tt.anyNamespace) {
					want = tt.status
				}
				if got := status(token, ns, tt.request, tt.body); got != want {
					t.Errorf("%s %s in %s with %v: %d, want %d", tt.request, tt.body, ns, verbs, got, want)
				}
			}
		}
	}
}
