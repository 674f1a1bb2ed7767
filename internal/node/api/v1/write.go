package v1

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// putParams are the query parameters of a PUT.
var putParams = []string{"upsert"}

// putVerbs returns the verbs of the operation that put will choose. A malformed query needs those of an
// update, and is refused later.
func putVerbs(c *api.Call) auth.Verb {
	if c.Header("If-None-Match") == "*" {
		return request.VerbsOf(dsv.OpCreate)
	}
	if v, err := parseQuery(c.R, putParams); err == nil && v.Get("upsert") == "true" {
		return request.VerbsOf(dsv.OpPut)
	}
	return request.VerbsOf(dsv.OpUpdate)
}

// put is PUT …/secrets/{key}. It is an update by default, a put with ?upsert=true, and a create with If-None-Match: *.
func (c call) put() error {
	upsert, err := c.boolParam("upsert")
	if err != nil {
		return err
	}
	noneMatch := c.Header("If-None-Match")
	switch {
	case noneMatch != "" && noneMatch != "*":
		return dsv.Invalid("If-None-Match", "must be *")
	case noneMatch == "*" && upsert:
		return dsv.Invalid("If-None-Match", "excludes upsert=true")
	case noneMatch == "*":
		return c.write(dsv.OpCreate, http.StatusCreated)
	case upsert:
		return c.write(dsv.OpPut, http.StatusOK)
	}
	err = c.write(dsv.OpUpdate, http.StatusOK)
	meansUpdate := c.query.Has("upsert") || c.Header("If-Match") != ""
	if dsv.CodeOf(err) == dsv.CodeNotFound && !meansUpdate {
		advised := *dsv.AsError(err)
		advised.Detail += ": PUT creates one only with ?upsert=true"
		return &advised
	}
	return err
}

// write does one operation on the secret of the path, through gateway.Secrets.Write. If that succeeds, it answers with
// the given HTTP status.
func (c call) write(kind dsv.OpKind, status int) error {
	m, err := c.writeMeta()
	if err != nil {
		return err
	}
	ifMatch, err := c.ifMatch()
	if err != nil {
		return err
	}
	op := opReader{Op: dsv.Op{Kind: kind, Key: c.Path.Key}, maxValue: c.MaxValue()}
	defer func() { op.Value.Wipe() }()
	if err := cmp.Or(c.readOpBody(&op), op.check()); err != nil {
		return err
	}
	if ifMatch != nil && op.IfVersion != nil && *ifMatch != *op.IfVersion {
		return dsv.Invalid("if_version", "differs from If-Match")
	}
	op.IfVersion = cmp.Or(ifMatch, op.IfVersion)
	written, err := c.Gateway.Secrets.Write(c.Context(), c.Session, c.Path.NS, op.Op, m)
	if err != nil {
		return err
	}
	if hook.FailPoint(hook.BeforeResponse, c.W) {
		return nil
	}
	err = c.replyWritten(status, written)
	hook.FailPoint(hook.AfterResponse, c.W)
	return err
}

// readOpBody reads the body of a write: JSON, or the value itself. A delete or undelete needs none.
func (c call) readOpBody(r *opReader) (err error) {
	switch {
	case r.Kind == dsv.OpSetMetadata:
		r.Metadata = new(dsv.MetadataChange)
		err = c.jsonBody(metadataSize, r.metadataField)
	case r.Kind == dsv.OpImport:
		err = c.jsonBody(r.maxValue+metadataSize, r.field)
	case r.HasValue() && c.hasRawBody():
		r.Value, err = c.ReadBody(r.maxValue, "value")
	case r.HasValue():
		err = c.jsonBody(r.maxValue, r.field)
	case r.Kind == dsv.OpDestroy || c.R.ContentLength != 0:
		err = c.jsonBody(0, r.field)
	}
	return err
}

// replyWritten sends the response to a successful write.
func (c call) replyWritten(status int, w dsv.Written) error {
	c.setPosition(w.Position, 0, false)
	h := c.W.Header()
	if status == http.StatusNoContent {
		if w.Version > 0 {
			h["Dsv-Version"] = []string{strconv.FormatUint(w.Version, 10)}
		}
		setHeader(h, "Dsv-Valid-To", w.PreviousValidTo.String())
		setHeader(h, "Dsv-Operation", w.Operation)
		return c.SendEmpty(status)
	}
	if status == http.StatusCreated {
		h["Location"] = []string{"/v1/ns/" + url.PathEscape(w.Namespace) + "/secrets/" + url.PathEscape(w.Key)}
	}
	h["Etag"] = etag(w.Version)
	return c.json(status, w)
}
