package api

import (
	"crypto/rand"
	"encoding/hex"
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
	v := c.query.Get(name)
	if c.query.Has(name) && v != "true" && v != "false" {
		return false, dsv.Invalid(name, "must be true or false")
	}
	return v == "true", nil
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
	text := c.header("Dsv-Min-Position")
	if text == "" {
		return how, nil, nil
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
	if t.Year() < 1970 || t.Year() > 9999 {
		return time.Time{}, dsv.Invalid(field, "is before 1970 or after the year 9999")
	}
	return t, nil
}

// header is the header name (canonical), "" where it is absent. One that is given twice is a list, as
// HTTP has it, which is no well-formed name, version, position or time.
func (c *call) header(name string) string { return strings.Join(c.r.Header[name], ", ") }

// ifMatch reads If-Match: one strong entity tag that is a version.
func (c *call) ifMatch() (*uint64, error) {
	s := c.header("If-Match")
	if c.r.Header["If-Match"] == nil {
		return nil, nil
	}
	v, err := strconv.ParseUint(strings.Trim(s, `"`), 10, 64)
	if err != nil || s != etag(v)[0] {
		return nil, dsv.Invalid("If-Match", `must be one version in quotes, like "3"`)
	}
	return &v, nil
}

// meta is what rides with every write.
func (c *call) meta() (m coordinator.Meta, err error) {
	m = coordinator.Meta{RequestID: c.id, IdempotencyKey: c.header("Idempotency-Key"), RequestedAt: time.Now().UTC().Truncate(time.Microsecond)}
	if keys := c.r.Header["Idempotency-Key"]; len(keys) > 1 || slices.Contains(keys, "") {
		return m, dsv.Invalid("Idempotency-Key", "is empty, or given twice")
	}
	if c.path.Key.IsZero() && c.r.Header["If-Match"] != nil {
		return m, dsv.Invalid("If-Match", "is for one secret: in a batch, give if_version to each operation")
	}
	if at := c.header("Dsv-Requested-At"); at != "" {
		m.RequestedAt, err = parseTime("DSV-Requested-At", at)
	}
	return m, err
}

const idCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

// requestID is the caller's X-Request-ID where it is well-formed.
func requestID(r *http.Request) string {
	v := r.Header["X-Request-Id"]
	if len(v) != 1 || v[0] == "" || len(v[0]) > 64 || strings.Trim(v[0], idCharacters) != "" {
		var b [10]byte
		_, _ = rand.Read(b[:])
		return hex.EncodeToString(b[:])
	}
	return v[0]
}
