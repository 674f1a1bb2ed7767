package v1

import (
	"cmp"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// repeatable lists the parameters that a query may have more than once.
var repeatable = []string{"label", "where", "only"}

// parseQuery parses a request's query strictly: it may have only the allowed parameters, each once unless it is
// repeatable.
func parseQuery(r *http.Request, allowed []string) (url.Values, error) {
	v, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, dsv.Invalid("query", "is not well-formed")
	}
	for name, values := range v {
		if !slices.Contains(allowed, name) {
			return nil, dsv.Invalid(truncateName(strings.ToValidUTF8(name, "?")), "is not a parameter of this call")
		}
		if len(values) > 1 && !slices.Contains(repeatable, name) {
			return nil, dsv.Invalid(name, "is given twice")
		}
	}
	return v, nil
}

// boolParam is the parameter name, false where it is absent.
func (c call) boolParam(name string) (bool, error) {
	v := c.query.Get(name)
	if c.query.Has(name) && v != "true" && v != "false" {
		return false, dsv.Invalid(name, "must be true or false")
	}
	return v == "true", nil
}

// limitParam is the parameter limit, 0 where it is absent.
func (c call) limitParam(maxLimit int) (int, error) {
	if !c.query.Has("limit") {
		return 0, nil
	}
	limit, err := parse.Int(c.query.Get("limit"), 1, int64(maxLimit))
	if err != nil {
		return 0, dsv.Invalid("limit", err.Error())
	}
	return int(limit), nil
}

// readOptions reads which version of a secret is asked for.
func (c call) readOptions() (o dsv.ReadOptions, err error) {
	if c.query.Has("version") {
		o.Version, err = parse.Uint(c.query.Get("version"), 1, math.MaxUint64)
		if err != nil {
			return o, dsv.Invalid("version", err.Error())
		}
	}
	if c.query.Has("at") {
		o.At, err = c.timeParam("at", parse.Past)
		if err != nil {
			return o, err
		}
	}
	o.Consistency, o.MinPosition, err = c.consistency()
	return o, err
}

// consistency reads ?consistency= and DSV-Min-Position. The header is ignored if the query asks for strict, which is
// the stronger guarantee.
func (c call) consistency() (dsv.Consistency, *dsv.Position, error) {
	mode := dsv.Strict
	if c.query.Has("consistency") {
		mode = dsv.Consistency(c.query.Get("consistency"))
	}
	if mode != dsv.Strict && mode != dsv.Index && mode != dsv.Local {
		return mode, nil, dsv.Invalid("consistency", "must be strict, index or local")
	}
	if mode == dsv.Local { // Every answer gets the header, since "not found" may be out of date too.
		c.setLag(c.Gateway.Secrets.Lag(c.Path.NS))
	}
	text := c.Header("Dsv-Min-Position")
	if text == "" {
		return mode, nil, nil
	}
	p, err := dsv.ParsePosition(text)
	if err != nil {
		return mode, nil, dsv.Invalid("DSV-Min-Position", "is not PARTITION:OFFSET")
	}
	if c.query.Has("consistency") && mode == dsv.Strict {
		return mode, nil, nil
	}
	return mode, &p, nil
}

// timeParam reads a time in the query, which may be relative to this node's clock. It truncates to microseconds.
func (c call) timeParam(name string, direction parse.Direction) (time.Time, error) {
	text := c.query.Get(name)
	t, err := parse.ZonedTime(text, time.Now(), direction)
	// A + that is not escaped arrives as a blank, and +2h would be read as two hours ago.
	lostSign := strings.HasPrefix(text, " ")
	switch {
	case lostSign || err != nil && strings.Contains(text, " ") && strings.Contains(c.R.URL.RawQuery, "+"):
		return time.Time{}, dsv.Invalid(name, "must be a time with a zone, such as 2026-12-15T14:30:00Z: write + as %2B in a URL")
	case err != nil:
		return time.Time{}, dsv.Invalid(name, err.Error())
	}
	return t.UTC().Truncate(time.Microsecond), nil
}

// parseTime reads a time in a header or a body, and truncates it to microseconds. It accepts no relative time, because
// a retried request must mean the same.
func parseTime(field, s string) (time.Time, error) {
	t, err := parse.Timestamp(s)
	if err != nil {
		return time.Time{}, dsv.Invalid(field, err.Error())
	}
	return t.UTC().Truncate(time.Microsecond), nil
}

// ifMatch reads If-Match: one strong entity tag that is a version.
func (c call) ifMatch() (*uint64, error) {
	s := c.Header("If-Match")
	if c.R.Header["If-Match"] == nil {
		return nil, nil
	}
	v, err := strconv.ParseUint(strings.Trim(s, `"`), 10, 64)
	if err != nil || s != etag(v)[0] {
		return nil, dsv.Invalid("If-Match", `must be one version in quotes, like "3"`)
	}
	return &v, nil
}

// writeMeta reads the headers that go with every write.
func (c call) writeMeta() (m gateway.Meta, err error) {
	m = gateway.Meta{
		RequestID:      c.ID,
		IdempotencyKey: c.Header("Idempotency-Key"),
		RequestedAt:    time.Now().UTC().Truncate(time.Microsecond),
	}
	keys := c.R.Header["Idempotency-Key"]
	if len(keys) > 1 || slices.Contains(keys, "") {
		return m, dsv.Invalid("Idempotency-Key", "is empty, or given twice")
	}
	if c.Path.Key.IsZero() && c.R.Header["If-Match"] != nil {
		return m, dsv.Invalid("If-Match", "is for one secret: in a batch, give if_version to each operation")
	}
	at := c.Header("Dsv-Requested-At")
	if at != "" {
		m.RequestedAt, err = parseTime("DSV-Requested-At", at)
	}
	return m, err
}

// listOptions reads the parameters of a list. prefix is the name of the parameter that narrows the list.
// Its value and that of "after" must be names that parse accepts.
func listOptions[T any](c call, prefix string, parse func(string) (T, error)) (o dsv.ListOptions, err error) {
	v := c.query
	o = dsv.ListOptions{Prefix: v.Get(prefix), After: v.Get("after")}
	for _, name := range []string{prefix, "after"} {
		if _, err := parse(v.Get(name)); err != nil && v.Get(name) != "" {
			return o, dsv.Invalid(name, dsv.AsError(err).Detail)
		}
	}
	o.Limit, err = c.limitParam(dsv.MaxList)
	if err != nil {
		return o, err
	}
	o.Limit = cmp.Or(o.Limit, dsv.DefaultList)
	o.Deleted, err = c.boolParam("deleted")
	if err != nil {
		return o, err
	}
	o.SyncMarks, err = c.boolParam("sync_marks")
	if err != nil {
		return o, err
	}
	o.History, err = c.boolParam("history")
	if err != nil {
		return o, err
	}
	o.LastChange, err = c.boolParam("last_change")
	if err != nil {
		return o, err
	}
	o.Consistency, o.MinPosition, err = c.consistency()
	return o, err
}
