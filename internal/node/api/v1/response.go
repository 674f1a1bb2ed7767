package v1

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
)

// json answers with v.
func (c call) json(status int, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return c.Send(status, mediaJSON, b)
}

// reply answers 200 with v, or returns err.
func (c call) reply(v any, err error) error {
	if err != nil {
		return err
	}
	return c.json(http.StatusOK, v)
}

// replyWithPosition is reply for a response that reflects a log offset: see setPosition.
func (c call) replyWithPosition(v any, err error, p dsv.Position, lag time.Duration, local bool) error {
	if err == nil {
		c.setPosition(p, lag, local)
	}
	return c.reply(v, err)
}

// setPosition sets the header DSV-Position. It also sets DSV-Lag if the read was local or the node lags.
func (c call) setPosition(p dsv.Position, lag time.Duration, local bool) {
	h := c.W.Header()
	h["Dsv-Position"] = []string{p.String()}
	if lag > 0 || local && h["Dsv-Lag"] == nil {
		c.setLag(lag)
	}
}

func (c call) setLag(lag time.Duration) {
	c.W.Header()["Dsv-Lag"] = []string{strconv.FormatInt(lag.Milliseconds(), 10)}
}

func etag(version uint64) []string { return []string{`"` + strconv.FormatUint(version, 10) + `"`} }

// setHeader sets a header, unless its value is empty.
func setHeader(h http.Header, name, value string) {
	if value != "" {
		h[name] = []string{value}
	}
}
