package api

import (
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/coordinator"
)

// listTokens is GET /v1/tokens.
func (c *call) listTokens() error {
	list, next, err := c.coord.ListTokens(c.ctx, c.session, c.query.Get("after"))
	if err != nil {
		return err
	}
	return c.json(http.StatusOK, map[string]any{"tokens": list, "next": next})
}

// settingScope is GET /v1/settings.
func (c *call) settingScope() error {
	scope, err := c.coord.SettingScope()
	if err != nil {
		return err
	}
	return c.json(http.StatusOK, scope)
}

// putSetting is POST /v1/settings.
func (c *call) putSetting() error {
	var q dsv.Setting
	binary := func(d *decoder, name string, out *[]byte) error {
		s, err := d.secretBase64(name, jsonSlack)
		*out = s.Reveal()
		return err
	}
	err := c.jsonBody(0, func(d *decoder, name string) (err error) {
		switch name {
		case "type":
			q.Type, err = d.text(name)
		case "id":
			q.ID, err = d.text(name)
		case "revision":
			q.Revision, err = d.uint(name, 1)
		case "value":
			err = binary(d, name, &q.Value)
		case "author":
			q.Author, err = d.text(name)
		case "signature":
			err = binary(d, name, &q.Signature)
		default:
			err = errUnknown
		}
		return err
	})
	if err != nil {
		return err
	}
	done, err := c.coord.PutSetting(c.ctx, q)
	if err != nil {
		return err
	}
	return c.json(http.StatusOK, done)
}

// command reads what the header DSV-Signature says about the request's body. The header is the id
// of an administrator's token, a dot, and the signature in base64url without padding.
func (c *call) command(body []byte) (m coordinator.Command, err error) {
	v, err := c.header("Dsv-Signature")
	if err != nil {
		return m, err
	}
	author, text, _ := strings.Cut(v, ".")
	m.Author, m.Text = author, append([]byte(c.route.Method+" "+c.route.Pattern+"\n"), body...)
	if m.Signature, err = base64.RawURLEncoding.DecodeString(text); err != nil || author == "" {
		return m, dsv.Invalid("DSV-Signature", "is missing or malformed: dsvctl makes it")
	}
	if c.r.TLS == nil {
		return m, dsv.Invalid("connection", "has no TLS, which the signature is bound to")
	}
	m.Connection, err = c.r.TLS.ExportKeyingMaterial(dsv.CommandExporter, nil, 32)
	return m, err
}
