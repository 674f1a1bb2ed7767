package v1

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
)

// retiredTokenRoute returns a route that changed tokens in an earlier release. Such routes cannot come back, because
// they took an admin token as a bearer token. command is the verb of `dsvctl token` that replaces the route, and allow
// lists the methods that the path still has.
//
// The status is 405. A client could take a 404 or 410 to mean that the token is revoked already.
func retiredTokenRoute(method, pattern, command, allow string) api.Route {
	err := dsv.E(dsv.KindMethodNotAllowed, dsv.CodeMethodNotAllowed,
		"this route was removed, and nothing was changed. Run `dsvctl token "+command+"` of this release, "+
			"which signs the change with the admin token and sends it to POST /v1/settings")
	return api.Route{
		Method:  method,
		Pattern: pattern,
		Guard:   api.Retired,
		Handle: func(c *api.Call) error {
			c.W.Header().Set("Allow", allow)
			return err
		},
	}
}
