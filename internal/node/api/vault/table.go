package vault

import (
	"net/http"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// The methods of the table. PUT counts as POST, and a GET with ?list=true or ?scan=true as LIST or SCAN.
const (
	get       = http.MethodGet
	head      = http.MethodHead
	post      = http.MethodPost
	patch     = http.MethodPatch
	del       = http.MethodDelete
	list      = "LIST"
	scan      = "SCAN"
	anyMethod = "ANY"
)

// The patterns that other files name. {mount} and * may each stand for several segments.
const (
	kv1         = "/v1/{mount}/*"
	mountConfig = "/v1/{mount}/config"
	mountOfPath = "/v1/sys/internal/ui/mounts/*"
	oneMount    = "/v1/sys/mounts/*"
	mountTuning = "/v1/sys/mounts/*/tune"
	login       = "/v1/auth/*/login"
	anyPath     = "/v1/*"
)

func (p *Protocol) table() []api.Route {
	const (
		data     = "/v1/{mount}/data/*"
		metadata = "/v1/{mount}/metadata/*"
		detailed = "/v1/{mount}/detailed-metadata/*"
	)
	reads := func(method, pattern string, guard api.Guard, verbs auth.Verb, handle func(*call) error) api.Route {
		return api.Route{Method: method, Pattern: pattern, Guard: guard, Verbs: verbs, Handle: p.handler(handle)}
	}
	writes := func(method, pattern string, guard api.Guard, verbs auth.Verb, handle func(*call) error) api.Route {
		if guard == api.Secret {
			handle = orView(handle, refuseToChangeView)
		}
		route := reads(method, pattern, guard, verbs, handle)
		route.Write = true
		return route
	}
	orCreates := func(route api.Route) api.Route {
		route.VerbsFor = func(c *api.Call) auth.Verb { return request.VerbsOf(writeKind(c)) }
		return route
	}
	readsMetadata := reads(get, metadata, api.Secret, auth.History, orView((*call).readMetadata, (*call).readViewMetadata))
	readsMetadata.VerbsFor = metadataVerbs

	return []api.Route{
		// Values.
		reads(get, data, api.Secret, auth.Read, orView((*call).readData, (*call).readView)),
		reads(get, "/v1/{mount}/subkeys/*", api.Secret, auth.Read, orView((*call).readSubkeys, (*call).readViewSubkeys)),
		orCreates(writes(post, data, api.Secret, auth.Update, (*call).writeData)),
		writes(patch, data, api.Secret, auth.Read|auth.Update, (*call).patchData),

		// Versions.
		writes(del, data, api.Secret, auth.Delete, (*call).deleteLatest),
		writes(post, "/v1/{mount}/delete/*", api.Secret, auth.Delete, onVersions(dsv.OpDeleteVersions)),
		writes(post, "/v1/{mount}/undelete/*", api.Secret, auth.Undelete, onVersions(dsv.OpUndeleteVersions)),
		writes(post, "/v1/{mount}/destroy/*", api.Secret, auth.Destroy, onVersions(dsv.OpDestroy)),
		writes(del, metadata, api.Secret, auth.Destroy, (*call).purge),

		// Metadata. The gateway also requires the verb destroy if max_versions changes.
		readsMetadata,
		writes(post, metadata, api.Secret, auth.Update, (*call).writeMetadata),
		writes(patch, metadata, api.Secret, auth.Update, (*call).writeMetadata),
		reads(get, mountConfig, api.Namespace, auth.Read|auth.List, (*call).readConfig),
		writes(post, mountConfig, api.Namespace, auth.Update, (*call).writeConfig),

		// Lists. The verb list anywhere below a folder is enough, and the caller then sees the folders that lead there.
		reads(list, metadata, api.Authenticated, auth.List, (*call).listNames),
		reads(scan, metadata, api.Authenticated, auth.List, (*call).listNames),
		reads(list, detailed, api.Namespace, auth.History, (*call).listDetails),
		reads(scan, detailed, api.Namespace, auth.History, (*call).listDetails),

		// Version 1. Match selects the last row, and Resolve selects the others.
		reads(get, kv1, api.Secret, auth.Read, orView((*call).readKV1, (*call).readViewKV1)),
		orCreates(writes(post, kv1, api.Secret, auth.Update, (*call).writeKV1)),
		writes(del, kv1, api.Secret, auth.Delete, (*call).deleteLatest),
		reads(list, kv1, api.Authenticated, auth.List, (*call).listNames),
		reads(scan, kv1, api.Authenticated, auth.List, (*call).listNames),
		reads(anyMethod, kv1, api.Authenticated, 0, (*call).unrouted),

		// Mounts.
		reads(get, "/v1/sys/mounts", api.Authenticated, 0, (*call).listMounts),
		reads(get, "/v1/sys/internal/ui/mounts", api.Authenticated, 0, (*call).listMountsForUI),
		reads(get, mountOfPath, api.Authenticated, 0, (*call).findMount),
		reads(get, oneMount, api.Authenticated, 0, (*call).readMount),
		writes(post, oneMount, api.Authenticated, 0, (*call).enableMount),
		writes(del, oneMount, api.Authenticated, 0, (*call).disableMount),
		reads(get, mountTuning, api.Authenticated, 0, (*call).readTuning),
		writes(post, mountTuning, api.Authenticated, 0, (*call).tuneMount),

		// Tokens.
		reads(get, "/v1/auth/token/lookup-self", api.Authenticated, 0, (*call).lookupSelf),
		reads(post, "/v1/auth/token/lookup-self", api.Authenticated, 0, (*call).lookupSelf),
		reads(post, "/v1/sys/capabilities-self", api.Authenticated, 0, (*call).capabilitiesSelf),
		reads(post, "/v1/auth/token/renew-self", api.Authenticated, 0, (*call).renewSelf),
		reads(post, "/v1/auth/token/create", api.Authenticated, 0, (*call).createChild),
		writes(post, "/v1/auth/token/revoke-self", api.Authenticated, 0, (*call).revokeSelf),
		reads(post, "/v1/auth/token/lookup", api.Authenticated, 0, onToken(byText, (*call).lookupToken)),
		reads(post, "/v1/auth/token/renew", api.Authenticated, 0, onToken(byText, (*call).renewToken)),
		writes(post, "/v1/auth/token/revoke", api.Authenticated, 0, onToken(byText, (*call).revokeToken)),
		reads(post, "/v1/auth/token/lookup-accessor", api.Authenticated, 0, onToken(byAccessor, (*call).lookupToken)),
		writes(post, "/v1/auth/token/revoke-accessor", api.Authenticated, 0, onToken(byAccessor, (*call).revokeToken)),
		reads(post, login, api.Signed, 0, (*call).login),

		// The node.
		reads(get, "/v1/sys/health", api.Public, 0, (*call).health),
		reads(head, "/v1/sys/health", api.Public, 0, (*call).health),
		reads(get, "/v1/sys/seal-status", api.Public, 0, (*call).sealStatus),
		reads(get, "/v1/sys/leader", api.Public, 0, (*call).leader),
		reads(get, "/v1/sys/init", api.Public, 0, (*call).initialized),

		reads(anyMethod, anyPath, api.Public, 0, (*call).unrouted),
	}
}
