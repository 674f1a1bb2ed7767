package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile"
)

// These bound a .env file, in bytes and in lines.
const maxEnvText, maxEnvLines = 1 << 20, 50_000

// env is POST …/env.
func (c *call) env() error {
	m, err1 := c.meta()
	o, err2 := c.readOptions()
	update, err3 := c.boolParam("update")
	dry, err4 := c.boolParam("dry_run")
	q := dsv.EnvRequest{Update: update, DryRun: dry, Answer: c.query.Get("answer"), Dialect: c.query.Get("dialect"), At: o.At, Consistency: o.Consistency}
	if !slices.Contains([]string{"", dsv.AnswerRendered, dsv.AnswerValues, dsv.AnswerNothing}, q.Answer) {
		return dsv.Invalid("answer", "must be rendered, values or nothing")
	}
	defer func() {
		clear(q.Text)
		wipe(q.Values)
	}()
	if err := cmp.Or(err1, err2, err3, err4); err != nil {
		return err
	}
	if err := c.readEnv(&q); err != nil {
		return err
	}
	if !utf8.Valid(q.Text) {
		return dsv.Invalid("text", "is not UTF-8")
	}
	if bytes.Count(q.Text, []byte("\n")) > maxEnvLines {
		return tooLarge("text", maxEnvLines, "lines")
	}
	e, err := envfile.Process(c.ctx, c.coord, c.session, envfile.Request{EnvRequest: q, Namespace: c.path.NS, Meta: m, MaxValue: c.s.cfg.MaxValue})
	if err != nil {
		return err
	}
	b := dsv.AppendList([]byte(`{"references":`), e.References, func(r dsv.Reference) dsv.Secret { return r.Value })
	for _, r := range e.References {
		r.Value.Wipe()
	}
	e.References = nil
	rest, _ := json.Marshal(e) // plain fields always encode
	all := slices.Concat(b, []byte(","), rest[1:])
	clear(b)
	defer clear(all)
	return c.bytes(http.StatusOK, mediaJSON, all)
}

// readEnv reads the body: JSON, or the file itself.
func (c *call) readEnv(q *dsv.EnvRequest) error {
	if m, _ := c.mediaType(); m == mediaBytes {
		text, err := c.readBody(maxEnvText, "text")
		q.Text = text.Reveal()
		return err
	}
	return c.jsonBody(dsv.MaxBatchBytes+maxEnvText, func(d *decoder, name string) error {
		switch name {
		case "text":
			text, err := d.secretText(name, maxEnvText)
			q.Text = text.Reveal()
			return err
		case "values":
			return d.object(name, func(d *decoder, key string) (err error) {
				r := opReader{Op: dsv.Op{Kind: dsv.OpPut}, maxValue: c.s.cfg.MaxValue}
				if len(q.Values) == dsv.MaxBatchOps {
					return tooLarge(name, dsv.MaxBatchOps, "entries")
				}
				if r.Key, err = dsv.ParseKey(key); err == nil {
					err = cmp.Or(d.object(name, r.field), r.check())
				}
				if q.Values = append(q.Values, r.Op); err == nil && r.Value.Reveal() == nil {
					err = dsv.Invalid(name, `has a name without "value" (base64) or "text"`)
				}
				return err
			})
		}
		return errUnknown
	})
}
