package api

import (
	"net/http"
	"net/url"
	"strconv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
)

// change handles a route that changes one secret. success is its status then.
func change(kind dsv.OpKind, success int) func(*call) error {
	return func(c *call) error { return c.write(kind, success) }
}

// putVerbs is what a PUT needs: create where it may only create, create and
// update where it may do both.
func putVerbs(c *call) auth.Verb {
	if only, _ := c.onlyIfNew(); only {
		return coordinator.VerbsOf(dsv.OpCreate)
	}
	if v, err := c.readQuery(); err == nil && v.Get("upsert") == "true" {
		return coordinator.VerbsOf(dsv.OpPut)
	}
	return coordinator.VerbsOf(dsv.OpUpdate)
}

// put is PUT …/secrets/{key}: update, with ?upsert=true put, with
// If-None-Match: * create.
func (c *call) put() error {
	upsert, err := c.boolParam("upsert")
	if err != nil {
		return err
	}
	only, err := c.onlyIfNew()
	switch {
	case err != nil:
		return err
	case only && upsert:
		return dsv.Invalid("If-None-Match", "excludes upsert=true")
	case only:
		return c.write(dsv.OpCreate, http.StatusCreated)
	case upsert:
		return c.write(dsv.OpPut, http.StatusOK)
	}
	return c.write(dsv.OpUpdate, http.StatusOK)
}

func (c *call) write(kind dsv.OpKind, success int) error {
	m, err := c.meta()
	if err != nil {
		return err
	}
	ifMatch, err := c.ifMatch()
	if err != nil {
		return err
	}
	r := opReader{maxValue: c.s.cfg.MaxValue}
	defer func() { r.Value.Wipe() }()
	r.Kind, r.Key = kind, c.path.Key
	if err = c.opBody(&r); err == nil {
		err = r.check()
	}
	if err == nil && ifMatch != nil && r.IfVersion != nil && *ifMatch != *r.IfVersion {
		err = dsv.Invalid("if_version", "differs from If-Match")
	}
	if err != nil {
		return err
	}
	if ifMatch != nil {
		r.IfVersion = ifMatch
	}
	w, err := c.coord.Write(c.ctx, c.session, c.path.NS, r.Op, m)
	if err != nil {
		return err
	}
	return c.written(success, w)
}

// opBody reads the body of a write: JSON, or the value itself.
func (c *call) opBody(r *opReader) error {
	switch {
	case r.Kind == dsv.OpDestroy:
		return c.jsonBody(0, r.field)
	case !r.HasValue():
		return c.optionalJSON(r.field)
	}
	m, err := c.mediaType()
	switch {
	case err != nil:
		return err
	case m == mediaNone:
		return unsupported("Content-Type is missing: application/json or application/octet-stream")
	case m == mediaJSON:
		return c.jsonBody(r.maxValue, r.field)
	}
	r.Value, err = c.readBody(r.maxValue, "value")
	return err
}

// written answers a write.
func (c *call) written(status int, w dsv.Written) error {
	c.setPosition(w.Position, 0, false)
	h := c.w.Header()
	if status == http.StatusNoContent {
		if w.Version > 0 {
			h["Dsv-Version"] = []string{strconv.FormatUint(w.Version, 10)}
		}
		setTime(h, "Dsv-Valid-To", w.PreviousValidTo)
		if w.Operation != "" {
			h["Dsv-Operation"] = []string{w.Operation}
		}
		return c.empty(status)
	}
	if status == http.StatusCreated {
		h["Location"] = []string{"/v1/ns/" + url.PathEscape(w.Namespace) + "/secrets/" + w.Key}
	}
	h["Etag"] = etag(w.Version)
	return c.json(status, w)
}
