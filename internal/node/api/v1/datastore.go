package v1

import (
	"math"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/parse"
)

// listTokens is GET /v1/tokens.
func (c call) listTokens() (err error) {
	q := dsv.TokenQuery{Where: c.query["where"], After: c.query.Get("after")}
	if q.Limit, err = c.limitParam(dsv.MaxTokenPage); err != nil {
		return err
	}
	if q.Count, err = c.boolParam("count"); err != nil {
		return err
	}
	return c.reply(c.Gateway.Access.ListTokens(c.Context(), c.Session, q))
}

// verifyStore is POST /v1/store/verify.
func (c call) verifyStore() error {
	reload, err := parse.Uint(c.query.Get("reload"), 0, math.MaxUint64)
	if err != nil && c.query.Has("reload") {
		return dsv.Invalid("reload", "must be the number from an earlier answer")
	}
	return c.reply(c.Gateway.Access.VerifyStore(c.Context(), c.Session, reload))
}
