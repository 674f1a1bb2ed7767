package v1

import (
	_ "embed"
	"net/http"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// batchVerbs are the verbs that a batch may need. Any of them passes the guard, and each operation is then
// authorized by itself.
const batchVerbs = auth.Create | auth.Update | auth.Read | auth.Delete | auth.Undelete | auth.Destroy | auth.Import

// Routes returns every route with its guard. A test keeps openapi.json in step with this table.
func (Protocol) Routes() []api.Route {
	const (
		get  = http.MethodGet
		head = http.MethodHead
		post = http.MethodPost
		put  = http.MethodPut
		del  = http.MethodDelete

		ns     = "/v1/ns/{ns}"
		mount  = ns + "/mount"
		secret = ns + "/secrets/{key}"
	)
	return []api.Route{
		// The node.
		{Method: get, Pattern: "/livez", Guard: api.Public, Handle: api.Livez},
		{Method: head, Pattern: "/livez", Guard: api.Public, Handle: api.Livez},
		{Method: get, Pattern: "/readyz", Guard: api.Public, Handle: api.Readyz},
		{Method: head, Pattern: "/readyz", Guard: api.Public, Handle: api.Readyz},
		{Method: get, Pattern: "/v1/openapi.json", Guard: api.Public, Handle: sendOpenAPI},
		{Method: get, Pattern: "/metrics", Guard: api.Observe, Scraped: true, Handle: handler(call.metrics)},
		{Method: head, Pattern: "/metrics", Guard: api.Observe, Scraped: true, Handle: handler(call.metrics)},

		// The cluster.
		{Method: get, Pattern: "/v1/cluster", Guard: api.Observe, Handle: handler(call.cluster)},
		{Method: get, Pattern: "/v1/operations/{id}", Guard: api.Authenticated, Handle: handler(call.operation)},
		{Method: put, Pattern: "/v1/keepers", Guard: api.Signed, Write: true, Handle: handler(call.reshare)},
		{Method: post, Pattern: "/v1/keys/rotate", Guard: api.Signed, Write: true, Handle: handler(call.rotate)},

		// Tokens and other settings.
		{
			Method: get, Pattern: "/v1/tokens", Guard: api.Observe,
			Handle: handler(call.listTokens, "where", "after", "limit", "count"),
		},
		{Method: post, Pattern: "/v1/store/verify", Guard: api.Observe, Handle: handler(call.verifyStore, "reload")},
		{Method: get, Pattern: "/v1/policy", Guard: api.Observe, Handle: handler(call.listPolicy, "after")},
		{Method: get, Pattern: "/v1/access/who", Guard: api.Observe, Handle: handler(call.who, "namespace", "key", "after")},
		{
			Method: get, Pattern: "/v1/access/review", Guard: api.Observe,
			Handle: handler(call.review, "target", "since", "until", "at", "verb", "layers", "use", "format"),
		},
		{
			Method: get, Pattern: "/v1/access/explain", Guard: api.Authenticated,
			Handle: handler(call.explain, "namespace", "key", "token", "binding", "role"),
		},
		{Method: get, Pattern: "/v1/whoami", Guard: api.Authenticated, Handle: handler(call.whoami)},
		{Method: get, Pattern: "/v1/settings", Guard: api.Signed, Handle: handler(call.settingScope)},
		{Method: post, Pattern: "/v1/settings", Guard: api.Signed, Write: true, Handle: handler(call.putSetting)},

		// Logins.
		{Method: post, Pattern: "/v1/login", Guard: api.Signed, Handle: handler(call.login)},
		{Method: get, Pattern: "/v1/login/mode", Guard: api.Signed, Handle: handler(call.loginMode, "iss", "aud")},
		{Method: post, Pattern: "/v1/login/approle", Guard: api.Signed, Handle: handler(call.loginAppRole)},
		{Method: post, Pattern: "/v1/token/children", Guard: api.Authenticated, Handle: handler(call.createChild)},
		{Method: post, Pattern: "/v1/token/children/lookup", Guard: api.Authenticated, Handle: handler(call.lookupChild)},
		{
			Method: post, Pattern: "/v1/token/children/revoke", Guard: api.Authenticated, Write: true,
			Handle: handler(call.revokeChild),
		},
		{Method: post, Pattern: "/v1/token/revoke", Guard: api.Authenticated, Write: true, Handle: handler(call.revokeSelf)},

		// The audit log.
		auditRoute("events", call.auditEvents, auditPageParams...),
		auditRoute("reads", call.auditReads, auditReadParams...),
		auditRoute("readers", call.auditReaders, "namespace", "key", "since"),
		auditRoute("records", call.auditRecords, auditPageParams...),
		auditRoute("chains", call.auditChains),

		// Namespaces.
		{
			Method: get, Pattern: "/v1/ns", Guard: api.Authenticated,
			Handle: handler(call.namespaces, "below", "after", "limit", "deleted", "consistency", "sync_marks"),
		},
		{
			Method: get, Pattern: "/v1/ns/watch", Guard: api.Authenticated, LongPoll: true,
			Handle: handler(call.watchTree, "below", "cursor"),
		},
		{
			Method: get, Pattern: "/v1/cluster/secrets", Guard: api.Authenticated,
			Handle: handler(call.listTree, "below", "prefix", "after", "limit", "deleted", "consistency", "label", "expires_by"),
		},
		{
			Method: post, Pattern: ns + "/erase", Guard: api.Namespace, Verbs: auth.Destroy, Write: true,
			Handle: handler(call.erase, "recursive"),
		},
		{
			Method: post, Pattern: ns + "/env", Guard: api.Authenticated, Write: true,
			Handle: handler(call.env, "update", "dry_run", "answer", "dialect", "allow", "at", "consistency"),
		},
		{
			Method: get, Pattern: ns + "/watch", Guard: api.Namespace, Verbs: auth.Watch, LongPoll: true,
			Handle: handler(call.watch, "prefix", "from"),
		},
		{
			Method: get, Pattern: ns + "/secrets", Guard: api.Namespace, Verbs: auth.List,
			Handle: handler(call.list, "prefix", "after", "limit", "deleted", "consistency", "label", "expires_by", "sync_marks", "last_change", "history"),
		},
		{
			Method: get, Pattern: ns + "/history", Guard: api.Namespace, Verbs: auth.History,
			Handle: handler(call.namespaceHistory, "before", "since", "limit", "consistency"),
		},
		{
			Method: get, Pattern: ns + "/rollback", Guard: api.Namespace, Verbs: auth.History,
			Handle: handler(call.planRollback, "at", "after", "consistency"),
		},
		{
			Method: post, Pattern: ns + "/batch", Guard: api.Namespace, Verbs: batchVerbs, Write: true,
			Handle: handler(call.batch),
		},
		{
			Method: get, Pattern: ns + "/limits", Guard: api.Namespace, Verbs: auth.List | auth.Read,
			Handle: handler(call.limits, "consistency"),
		},
		{
			Method: http.MethodPatch, Pattern: ns + "/limits", Guard: api.Namespace, Verbs: auth.Update, Write: true,
			Handle: handler(call.setLimits),
		},

		// Environments. Each route has one element after the namespace, so that none matches a namespace such as
		// shop/environment whose slash a proxy has decoded.
		{
			Method: get, Pattern: ns + "/environment", Guard: api.Namespace, Verbs: auth.Read,
			Handle: handler(call.environment, "inherits", "only", "at", "pinned", "consistency"),
		},
		{
			Method: get, Pattern: ns + "/environment-secrets", Guard: api.Namespace, Verbs: auth.List | auth.Read,
			Handle: handler(call.listEnvironment, "inherits", "only", "at", "pinned", "consistency"),
		},
		{
			Method: get, Pattern: ns + "/environment-secrets/{key}", Guard: api.Secret, Verbs: auth.Read,
			Handle: handler(call.getInherited, "inherits", "at", "pinned", "consistency"),
		},
		{
			Method: get, Pattern: ns + "/environment-watch", Guard: api.Namespace, Verbs: auth.Watch, LongPoll: true,
			Handle: handler(call.watchEnvironment, "inherits", "cursor"),
		},
		{Method: get, Pattern: ns + "/inherits", Guard: api.Authenticated, Handle: handler(call.inheritance, "consistency")},
		{
			Method: put, Pattern: ns + "/inherits", Guard: api.Namespace, Verbs: auth.Update, Write: true,
			Handle: handler(call.setInherits, "dry_run"),
		},
		{
			Method: del, Pattern: ns + "/inherits", Guard: api.Namespace, Verbs: auth.Update, Write: true,
			Handle: handler(call.setInherits, "dry_run"),
		},
		{Method: get, Pattern: ns + "/effect", Guard: api.Authenticated, Handle: handler(call.effect, "op", "only", "moved_to")},
		{Method: get, Pattern: "/v1/cluster/environments", Guard: api.Authenticated, Handle: handler(call.environments, "below", "layer")},

		// Mounts. The list lies under /v1/cluster, since a new first segment could be the name of somebody's mount.
		{Method: get, Pattern: "/v1/cluster/mounts", Guard: api.Authenticated, Handle: handler(call.mounts, "below")},
		{Method: get, Pattern: mount, Guard: api.Authenticated, Handle: handler(call.mount)},
		{Method: put, Pattern: mount, Guard: api.Namespace, Verbs: auth.Destroy, Write: true, Handle: handler(call.setMount)},
		{Method: http.MethodPatch, Pattern: mount, Guard: api.Namespace, Verbs: auth.Destroy, Write: true, Handle: handler(call.setMount)},
		{
			Method: del, Pattern: mount, Guard: api.Namespace, Verbs: auth.Destroy, Write: true,
			Handle: handler(call.disableMount, "keep_secrets"),
		},

		// Reads of one secret.
		{
			Method: get, Pattern: secret, Guard: api.Secret, Verbs: auth.Read,
			Handle: handler(call.get, "version", "at", "consistency"),
		},
		{
			Method: head, Pattern: secret, Guard: api.Secret, Verbs: auth.Read,
			Handle: handler(call.head, "version", "at", "consistency"),
		},
		{
			Method: get, Pattern: secret + "/versions", Guard: api.Secret, Verbs: auth.History,
			Handle: handler(call.history, "consistency"),
		},
		{
			Method: get, Pattern: secret + "/shards", Guard: api.Secret, Verbs: auth.History,
			Handle: handler(call.shards),
		},
		{
			Method: get, Pattern: secret + "/metadata", Guard: api.Secret, Verbs: auth.History,
			Handle: handler(call.metadata, "consistency"),
		},

		// Writes of one secret.
		{
			Method: put, Pattern: secret, Guard: api.Secret, Verbs: auth.Update, VerbsFor: putVerbs, Write: true,
			Handle: handler(call.put, putParams...),
		},
		writeRoute(post, secret, dsv.OpCreate, http.StatusCreated),
		writeRoute(del, secret, dsv.OpDelete, http.StatusNoContent),
		writeRoute(post, secret+"/undelete", dsv.OpUndelete, http.StatusOK),
		writeRoute(post, secret+"/destroy", dsv.OpDestroy, http.StatusNoContent),
		writeRoute(post, secret+"/delete-versions", dsv.OpDeleteVersions, http.StatusOK),
		writeRoute(post, secret+"/undelete-versions", dsv.OpUndeleteVersions, http.StatusOK),
		writeRoute(post, secret+"/purge", dsv.OpPurge, http.StatusOK),
		writeRoute(post, secret+"/import", dsv.OpImport, http.StatusOK),
		writeRoute(http.MethodPatch, secret+"/metadata", dsv.OpSetMetadata, http.StatusOK),
	}
}

// writeRoute returns the route of one operation on one secret, which answers a success with the given HTTP status.
func writeRoute(method, pattern string, kind dsv.OpKind, status int) api.Route {
	return api.Route{
		Method:  method,
		Pattern: pattern,
		Guard:   api.Secret,
		Verbs:   request.VerbsOf(kind),
		Write:   true,
		Handle:  handler(func(c call) error { return c.write(kind, status) }),
	}
}

//go:embed openapi.json
var openAPI []byte

// sendOpenAPI is GET /v1/openapi.json.
func sendOpenAPI(c *api.Call) error { return c.Send(http.StatusOK, mediaJSON, openAPI) }
