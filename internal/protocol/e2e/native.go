package e2e

// PathSettings is the one route of the native API that an end-to-end connection serves with POST. A setting has its own
// signature, so the route needs no caller.
const PathSettings = "/v1/settings"

// Only the nodes of a release that understands format.Inherits have these native routes.
const (
	PathEnvironments = "/v1/cluster/environments"
	PathInherits     = "/v1/ns/{ns}/inherits"
)

// NativeRoutes returns the patterns of the native API that an end-to-end connection serves with GET. None of them has a
// value or a token, or makes a node ask another.
func NativeRoutes() []string {
	return []string{
		"/v1/whoami",
		"/v1/access/explain",
		"/v1/operations/{id}",
		"/v1/cluster/mounts",
		PathEnvironments,
		PathInherits,
		"/v1/ns",
		"/v1/ns/watch",
		"/v1/ns/{ns}/watch",
		"/v1/ns/{ns}/mount",
		"/v1/ns/{ns}/limits",
		"/v1/ns/{ns}/history",
		"/v1/ns/{ns}/rollback",
		"/v1/ns/{ns}/secrets",
		"/v1/ns/{ns}/secrets/{key}/versions",
		"/v1/ns/{ns}/secrets/{key}/metadata",
		"/v1/ns/{ns}/secrets/{key}/shards",
	}
}
