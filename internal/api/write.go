package api

import (
	"cmp"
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
	if c.header("If-None-Match") == "*" {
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
	switch only := c.header("If-None-Match"); {
	case err != nil:
		return err
	case only != "" && only != "*":
		return dsv.Invalid("If-None-Match", "must be *")
	case only == "*" && upsert:
		return dsv.Invalid("If-None-Match", "excludes upsert=true")
	case only == "*":
		return c.write(dsv.OpCreate, http.StatusCreated)
	case upsert:
		return c.write(dsv.OpPut, http.StatusOK)
	}
	return c.write(dsv.OpUpdate, http.StatusOK)
}

func (c *call) write(kind dsv.OpKind, success int) error {
	m, err1 := c.meta()
	ifMatch, err2 := c.ifMatch()
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	r := opReader{maxValue: c.s.cfg.MaxValue}
	defer func() { r.Value.Wipe() }()
	r.Kind, r.Key = kind, c.path.Key
	if err := cmp.Or(c.opBody(&r), r.check()); err != nil {
		return err
	}
	if ifMatch != nil && r.IfVersion != nil && *ifMatch != *r.IfVersion {
		return dsv.Invalid("if_version", "differs from If-Match")
	}
	r.IfVersion = cmp.Or(ifMatch, r.IfVersion)
	w, err := c.coord.Write(c.ctx, c.session, c.path.NS, r.Op, m)
	if err != nil {
		return err
	}
	return c.written(success, w)
}

// opBody reads the body of a write: JSON, or the value itself. A delete or undelete needs none.
func (c *call) opBody(r *opReader) (err error) {
	switch m, _ := c.mediaType(); { // jsonBody refuses a wrong one
	case r.HasValue() && m == mediaBytes:
		r.Value, err = c.readBody(r.maxValue, "value")
	case r.HasValue():
		err = c.jsonBody(r.maxValue, r.field)
	case r.Kind == dsv.OpDestroy || c.r.ContentLength != 0:
		err = c.jsonBody(0, r.field)
	}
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
		setHeader(h, "Dsv-Valid-To", w.PreviousValidTo.String())
		setHeader(h, "Dsv-Operation", w.Operation)
		return c.empty(status)
	}
	if status == http.StatusCreated {
		h["Location"] = []string{"/v1/ns/" + url.PathEscape(w.Namespace) + "/secrets/" + w.Key}
	}
	h["Etag"] = etag(w.Version)
	return c.json(status, w)
}
