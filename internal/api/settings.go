package api

import (
	"encoding/base64"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/coordinator"
)

// listTokens is GET /v1/tokens.
func (c *call) listTokens() error {
	list, next, err := c.coord.ListTokens(c.ctx, c.session, c.query.Get("after"))
	return c.reply(map[string]any{"tokens": list, "next": next}, err)
}

// settingScope is GET /v1/settings.
func (c *call) settingScope() error { return c.reply(c.coord.SettingScope()) }

// putSetting is POST /v1/settings.
func (c *call) putSetting() error {
	var q dsv.Setting
	err := c.jsonBody(0, into(map[string]any{
		"type": &q.Type, "id": &q.ID, "revision": &q.Revision, "value": &q.Value, "author": &q.Author, "signature": &q.Signature,
	}))
	if err != nil {
		return err
	}
	return c.reply(c.coord.PutSetting(c.ctx, q))
}

// command reads what the header DSV-Signature says about the request's body. The header is the id
// of an administrator's token, a dot, and the signature in base64url without padding.
func (c *call) command(body []byte) (m coordinator.Command, err error) {
	author, text, _ := strings.Cut(c.header("Dsv-Signature"), ".")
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
