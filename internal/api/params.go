package api

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/coordinator"
)

// readQuery reads the query string strictly: only the parameters of the route,
// each once.
func (c *call) readQuery() (url.Values, error) {
	if c.r.URL.RawQuery == "" {
		return nil, nil
	}
	v, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil {
		return nil, dsv.Invalid("query", "is not well-formed")
	}
	for name, values := range v {
		if !slices.Contains(c.route.params, name) {
			return nil, dsv.Invalid(clip(strings.ToValidUTF8(name, "?")), "is no parameter of this call")
		}
		if len(values) > 1 {
			return nil, dsv.Invalid(name, "is given twice")
		}
	}
	return v, nil
}

// boolParam is the parameter name, false where it is absent.
func (c *call) boolParam(name string) (bool, error) {
	if !c.query.Has(name) {
		return false, nil
	}
	switch c.query.Get(name) {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, dsv.Invalid(name, "must be true or false")
}

// readOptions reads which version of a secret is asked for.
func (c *call) readOptions() (o dsv.ReadOptions, err error) {
	if v := c.query.Get("version"); c.query.Has("version") {
		o.Version, err = strconv.ParseUint(v, 10, 64)
		if err != nil || v[0] == '0' {
			return o, dsv.Invalid("version", "must be a whole number from 1")
		}
	}
	if c.query.Has("at") {
		if o.At, err = parseTime("at", c.query.Get("at")); err != nil {
			return o, err
		}
	}
	o.Consistency, o.MinPosition, err = c.consistency()
	return o, err
}

// consistency reads ?consistency= and DSV-Min-Position. The position is left
// out where strict is asked for by name: that is more than it promises.
func (c *call) consistency() (dsv.Consistency, *dsv.Position, error) {
	how := dsv.Strict
	if c.query.Has("consistency") {
		how = dsv.Consistency(c.query.Get("consistency"))
	}
	if how != dsv.Strict && how != dsv.Index && how != dsv.Local {
		return how, nil, dsv.Invalid("consistency", "must be strict, index or local")
	}
	text, err := c.header("Dsv-Min-Position")
	if err != nil || text == "" {
		return how, nil, err
	}
	p, err := dsv.ParsePosition(text)
	if err != nil {
		return how, nil, dsv.Invalid("DSV-Min-Position", "is not PARTITION:OFFSET")
	}
	if c.query.Has("consistency") && how == dsv.Strict {
		return how, nil, nil
	}
	return how, &p, nil
}

// parseTime reads RFC 3339; what is finer than a microsecond is cut off.
func parseTime(field, s string) (time.Time, error) {
	t, err := time.Parse(time.RFC3339Nano, s)
	if err != nil || strings.Contains(s, ",") {
		return time.Time{}, dsv.Invalid(field, "is not a time: use RFC 3339 like 2026-01-31T00:00:00Z (write + as %2B in a URL)")
	}
	t = t.UTC().Truncate(time.Microsecond)
	if t.Year() < 1970 {
		return time.Time{}, dsv.Invalid(field, "is before 1970")
	}
	if t.Year() > 9999 {
		return time.Time{}, dsv.Invalid(field, "is after the year 9999")
	}
	return t, nil
}

// header is the header name (canonical), "" where it is absent; twice is a
// fault.
func (c *call) header(name string) (string, error) {
	switch v := c.r.Header[name]; len(v) {
	case 0:
		return "", nil
	case 1:
		return v[0], nil
	}
	return "", dsv.Invalid(wireName(name), "is given twice")
}

// wireName is a canonical header name as the documents write it.
func wireName(name string) string {
	return strings.Replace(name, "Dsv-", "DSV-", 1)
}

// ifMatch reads If-Match: one strong entity tag that is a version.
func (c *call) ifMatch() (*uint64, error) {
	s, err := c.header("If-Match")
	if err != nil || s == "" {
		return nil, err
	}
	v, err := strconv.ParseUint(strings.Trim(s, `"`), 10, 64)
	if err != nil || s != etag(v)[0] {
		return nil, dsv.Invalid("If-Match", `must be one version in quotes, like "3"`)
	}
	return &v, nil
}

// onlyIfNew reports whether the request carries If-None-Match: *.
func (c *call) onlyIfNew() (bool, error) {
	s, err := c.header("If-None-Match")
	if err != nil || s == "" {
		return false, err
	}
	if s != "*" {
		return false, dsv.Invalid("If-None-Match", "must be *")
	}
	return true, nil
}

// meta is what rides with every write.
func (c *call) meta() (coordinator.Meta, error) {
	m := coordinator.Meta{RequestID: c.id}
	var err error
	if m.IdempotencyKey, err = c.header("Idempotency-Key"); err != nil {
		return m, err
	}
	if _, given := c.r.Header["Idempotency-Key"]; given && m.IdempotencyKey == "" {
		return m, dsv.Invalid("Idempotency-Key", "is empty")
	}
	at, err := c.header("Dsv-Requested-At")
	if err != nil {
		return m, err
	}
	if at == "" {
		m.RequestedAt = time.Now().UTC().Truncate(time.Microsecond)
		return m, nil
	}
	m.RequestedAt, err = parseTime("DSV-Requested-At", at)
	return m, err
}

const idCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

// requestID is the caller's X-Request-ID where it is well-formed.
func requestID(r *http.Request) string {
	v := r.Header["X-Request-Id"]
	if len(v) != 1 || v[0] == "" || len(v[0]) > 64 || strings.Trim(v[0], idCharacters) != "" {
		return newRequestID()
	}
	return v[0]
}
