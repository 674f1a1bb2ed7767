package vault

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
)

const mediaJSON = "application/json"

// object is a JSON object without secrets.
type object = map[string]any

var null = []byte("null")

// encode returns the JSON of a value that holds no secret. It ignores errors, because the values of this package always
// encode.
func encode(v any) []byte {
	b, _ := json.Marshal(v)
	return b
}

// send answers with a body as it is.
func send(c *api.Call, status int, body []byte) error {
	h := c.W.Header()
	h["Strict-Transport-Security"] = []string{"max-age=31536000; includeSubDomains"}
	if namespace := c.R.Header.Get(namespaceHeader); namespace != "" {
		h[namespaceHeader] = []string{namespace}
	}
	return c.Send(status, mediaJSON, body)
}

func sendJSON(c *api.Call, status int, v any) error { return send(c, status, encode(v)) }

// envelope returns Vault's envelope around two JSON texts. If they hold secrets, the caller wipes the result.
func (c *call) envelope(data, auth []byte) []byte {
	warnings := null
	if c.warnings != nil {
		warnings = encode(c.warnings)
	}
	return slices.Concat(
		[]byte(`{"request_id":"`), []byte(c.ID), // An id has no character that needs an escape.
		[]byte(`","lease_id":"","renewable":false,"lease_duration":`), strconv.AppendInt(nil, c.lease, 10),
		[]byte(`,"data":`), data,
		[]byte(`,"wrap_info":null,"warnings":`), warnings,
		[]byte(`,"auth":`), auth,
		[]byte("}\n"),
	)
}

// sendEnvelope answers with an envelope, and leaves no copy of data or auth.
func (c *call) sendEnvelope(status int, data, auth []byte) error {
	body := c.envelope(data, auth)
	defer clear(body)
	return send(c.Call, status, body)
}

// reply answers with data that holds no secret.
func (c *call) reply(data any) error { return c.sendEnvelope(http.StatusOK, encode(data), null) }

// replyFlat also repeats the fields of data beside those of the envelope, where older clients look for them.
func (c *call) replyFlat(data object) error {
	flat := maps.Clone(data)
	if err := json.Unmarshal(c.envelope(encode(data), null), &flat); err != nil {
		return err
	}
	return sendJSON(c.Call, http.StatusOK, flat)
}

// notFound answers with a 404 that has an envelope.
func (c *call) notFound(data []byte) error {
	c.SetCode(dsv.CodeNotFound)
	return c.sendEnvelope(http.StatusNotFound, data, null)
}

// replyEmpty answers a write that has no result: with 204, or with an envelope if there are warnings.
func (c *call) replyEmpty() error {
	if len(c.warnings) > 0 {
		return c.reply(nil)
	}
	return send(c.Call, http.StatusNoContent, nil)
}

// withMember encodes rest, which must be a non-empty object, and adds one member in front. value is a JSON text, and is
// copied only into the result.
func withMember(name string, value []byte, rest any) []byte {
	return slices.Concat([]byte(`{"`+name+`":`), value, []byte(","), encode(rest)[1:])
}
