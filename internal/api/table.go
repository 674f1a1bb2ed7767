package api

import (
	"net/http"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
)

// table is every route with its guard.
func table() []Route {
	const (
		get, head, post, put, del = http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodDelete

		space  = "/v1/ns/{ns}"
		secret = space + "/secrets/{key}"
	)
	read := []string{"version", "at", "consistency"}
	return []Route{
		{Method: get, Pattern: "/livez", Guard: Public, handle: fixed(mediaText, []byte("ok\n"))},
		{Method: head, Pattern: "/livez", Guard: Public, handle: fixed(mediaText, []byte("ok\n"))},
		{Method: get, Pattern: "/readyz", Guard: Public, handle: (*call).readyz},
		{Method: head, Pattern: "/readyz", Guard: Public, handle: (*call).readyz},
		{Method: get, Pattern: "/v1/openapi.json", Guard: Public, handle: fixed(mediaJSON, openapi)},

		{Method: get, Pattern: "/metrics", Guard: Observe, handle: (*call).showMetrics},
		{Method: get, Pattern: "/v1/cluster", Guard: Observe, handle: (*call).cluster},
		{Method: get, Pattern: "/v1/operations/{id}", Guard: Known, handle: (*call).operation},

		{Method: get, Pattern: "/v1/tokens", Guard: Observe, params: []string{"after"}, handle: (*call).listTokens},

		{Method: get, Pattern: "/v1/settings", Guard: Signed, handle: (*call).settingScope},
		{Method: post, Pattern: "/v1/settings", Guard: Signed, Write: true, handle: (*call).putSetting},
		{Method: put, Pattern: "/v1/keepers", Guard: Signed, Write: true, handle: (*call).reshare},
		{Method: post, Pattern: "/v1/keys/rotate", Guard: Signed, Write: true, handle: (*call).rotate},

		{Method: get, Pattern: "/v1/ns", Guard: Known, params: []string{"below", "after", "limit", "deleted", "consistency"}, handle: (*call).namespaces},
		{Method: post, Pattern: space + "/env", Guard: Known, params: []string{"update", "dry_run", "answer", "dialect", "at", "consistency"}, Write: true, handle: (*call).env},
		{Method: get, Pattern: space + "/watch", Guard: Namespace, Verbs: auth.Watch, params: []string{"prefix", "from"}, waits: true, handle: (*call).watch},
		{Method: get, Pattern: space + "/secrets", Guard: Namespace, Verbs: auth.List, params: []string{"prefix", "after", "limit", "deleted", "consistency"}, handle: (*call).list},
		{Method: post, Pattern: space + "/batch", Guard: Namespace, Verbs: secretVerbs, Write: true, handle: (*call).batch},

		{Method: post, Pattern: secret, Guard: Secret, Verbs: coordinator.VerbsOf(dsv.OpCreate), Write: true, handle: change(dsv.OpCreate, http.StatusCreated)},
		{Method: put, Pattern: secret, Guard: Secret, Verbs: coordinator.VerbsOf(dsv.OpUpdate), verbs: putVerbs, params: []string{"upsert"}, Write: true, handle: (*call).put},
		{Method: get, Pattern: secret, Guard: Secret, Verbs: auth.Read, params: read, handle: (*call).get},
		{Method: head, Pattern: secret, Guard: Secret, Verbs: auth.Read, params: read, handle: (*call).head},
		{Method: del, Pattern: secret, Guard: Secret, Verbs: coordinator.VerbsOf(dsv.OpDelete), Write: true, handle: change(dsv.OpDelete, http.StatusNoContent)},
		{Method: get, Pattern: secret + "/versions", Guard: Secret, Verbs: auth.History, params: []string{"consistency"}, handle: (*call).history},
		{Method: get, Pattern: secret + "/shards", Guard: Secret, Verbs: auth.History, handle: (*call).shards},
		{Method: post, Pattern: secret + "/undelete", Guard: Secret, Verbs: coordinator.VerbsOf(dsv.OpUndelete), Write: true, handle: change(dsv.OpUndelete, http.StatusOK)},
		{Method: post, Pattern: secret + "/destroy", Guard: Secret, Verbs: coordinator.VerbsOf(dsv.OpDestroy), Write: true, handle: change(dsv.OpDestroy, http.StatusNoContent)},
	}
}

// secretVerbs are the verbs a batch may need: any of them lets a caller in,
// each operation asks for its own.
const secretVerbs = auth.Create | auth.Update | auth.Read | auth.Delete | auth.Undelete | auth.Destroy
