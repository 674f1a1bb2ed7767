package v1

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gatewayenv"
)

// env is POST …/env.
func (c call) env() error {
	req, err := c.envOptions()
	if err != nil {
		return err
	}
	q := &req.EnvRequest
	defer func() {
		clear(q.Text)
		wipeValues(q.Values)
	}()
	if err := c.readEnv(q); err != nil {
		return err
	}
	e, err := gatewayenv.Process(c.Context(), c.Gateway.Secrets, c.Session, req)
	if err != nil {
		return err
	}
	if e.Position != (dsv.Position{}) {
		c.setPosition(e.Position, 0, false)
	}
	return c.sendEnv(e)
}

// envOptions reads the query and the headers of a request.
func (c call) envOptions() (envfile.Request, error) {
	m, metaErr := c.writeMeta()
	o, optionsErr := c.readOptions()
	update, updateErr := c.boolParam("update")
	dryRun, dryRunErr := c.boolParam("dry_run")
	return envfile.Request{
		EnvRequest: dsv.EnvRequest{
			Update:      update,
			DryRun:      dryRun,
			Answer:      c.query.Get("answer"),
			Dialect:     c.query.Get("dialect"),
			Allow:       strings.Split(c.query.Get("allow"), ","),
			At:          o.At,
			Consistency: o.Consistency,
		},
		Namespace: c.Path.NS,
		Meta:      m,
		MaxValue:  c.MaxValue(),
	}, cmp.Or(metaErr, optionsErr, updateErr, dryRunErr)
}

// sendEnv answers with e and wipes its values. They bypass encoding/json, whose buffers cannot be wiped.
func (c call) sendEnv(e dsv.Env) error {
	b := dsv.AppendList([]byte(`{"references":`), e.References, func(r dsv.Reference) dsv.Secret { return r.Value })
	for _, r := range e.References {
		r.Value.Wipe()
	}
	e.References = nil
	rest, _ := json.Marshal(e) // Plain fields always encode.
	all := slices.Concat(b, []byte(","), rest[1:])
	clear(b)
	defer clear(all)
	return c.Send(http.StatusOK, mediaJSON, all)
}

// readEnv reads the body: JSON, or the file itself.
func (c call) readEnv(q *dsv.EnvRequest) error {
	if c.hasRawBody() {
		text, err := c.ReadBody(envfile.MaxText, "text")
		q.Text = text.Reveal()
		return err
	}
	return c.jsonBody(dsv.MaxBatchBytes+envfile.MaxText, func(d *decoder, name string) error {
		switch name {
		case "text":
			text, err := d.secretText(name, envfile.MaxText)
			q.Text = text.Reveal()
			return err
		case "values":
			return d.object(name, func(d *decoder, key string) error { return c.readEnvValue(d, key, q) })
		}
		return errUnknownField
	})
}

// readEnvValue reads one member of "values" into q. Even after an error, q has the value read so far, which the caller
// must wipe.
func (c call) readEnvValue(d *decoder, name string, q *dsv.EnvRequest) error {
	const field = "values"
	if len(q.Values) == dsv.MaxBatchOps {
		return api.TooLarge(field, dsv.MaxBatchOps, "entries")
	}
	key, err := dsv.ParseKey(name)
	if err != nil {
		return err
	}
	r := opReader{Op: dsv.Op{Kind: dsv.OpPut, Key: key}, maxValue: c.MaxValue()}
	err = cmp.Or(d.object(field, r.field), r.check())
	q.Values = append(q.Values, r.Op)
	if err == nil && r.Value.Reveal() == nil {
		return dsv.Invalid(field, `has a name without "value" (base64) or "text"`)
	}
	return err
}
