package relay

import (
	"net/http"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// listExpiring answers the one list of a tree that the pages ask for. The client also gives it in end-to-end mode and at
// older nodes, which lack the route.
func listExpiring(c *client.Client, r *http.Request, _ []byte) (_ response, err error) {
	if err := onlyParameters(r, "expires_by", "limit", "after"); err != nil {
		return response{}, err
	}
	query := r.URL.Query()
	o := dsv.TreeOptions{After: query.Get("after")}
	if o.ExpiresBy, err = time.Parse(time.RFC3339, query.Get("expires_by")); err != nil {
		return response{}, dsv.Invalid("expires_by", "is not a time of RFC 3339")
	}
	if o.Limit, err = strconv.Atoi(query.Get("limit")); err != nil {
		return response{}, dsv.Invalid("limit", "is not a number")
	}
	return answer(c.ListTree(r.Context(), o))
}
