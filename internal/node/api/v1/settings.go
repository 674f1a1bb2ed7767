package v1

import (
	"github.com/dsvault/dsv"
)

// settingScope is GET /v1/settings.
func (c call) settingScope() error { return c.reply(c.Gateway.Access.SettingScope()) }

// putSetting is POST /v1/settings.
func (c call) putSetting() error {
	var q dsv.Setting
	err := c.jsonBody(0, intoVariables(map[string]any{
		"type":      &q.Type,
		"id":        &q.ID,
		"revision":  &q.Revision,
		"value":     &q.Value,
		"author":    &q.Author,
		"signature": &q.Signature,
	}))
	if err != nil {
		return err
	}
	return c.reply(c.Gateway.Access.PutSetting(c.Context(), q))
}
