package api

import (
	"io"
	"mime"
	"slices"

	"github.com/dsvault/dsv"
)

// jsonSlack is what a JSON body may have besides three times its values:
// base64 takes 4/3, text with escapes usually less than 3.
const jsonSlack = 64 << 10

// The media types of requests and answers.
const mediaJSON, mediaBytes, mediaText = "application/json", "application/octet-stream", "text/plain; charset=utf-8"

// mediaType reads Content-Type and refuses what no call takes.
func (c *call) mediaType() (string, error) {
	if e := c.r.Header["Content-Encoding"]; len(e) > 0 && e[0] != "identity" {
		return "", unsupported("Content-Encoding must be absent")
	}
	t, params, err := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	if err == nil && (t == mediaBytes || t == mediaJSON && slices.Contains([]string{"", "utf-8", "UTF-8"}, params["charset"])) {
		return t, nil
	}
	return "", unsupported("Content-Type must be application/json (UTF-8), or application/octet-stream where the body is a value")
}

func unsupported(detail string) error {
	return dsv.E(dsv.KindUnsupportedMedia, dsv.CodeUnsupportedMedia, detail)
}

// readBody reads the whole body, at most limit bytes: what is longer is
// refused, and no more of it is kept. Then the request has its whole time again, and its caller
// is judged again: the body may have come slowly, and the token may be revoked by now.
func (c *call) readBody(limit int, what string) (dsv.Secret, error) {
	c.s.bodies.Take(c.caller, 1, 1<<62)
	defer c.s.bodies.Release(c.caller, 1)
	most := limit + 1
	if n := c.r.ContentLength; n > int64(limit) {
		c.dropBody()
		return dsv.Secret{}, tooLarge(what, limit, "bytes")
	} else if n >= 0 {
		most = int(n)
	}
	b, err := dsv.ReadSecret(arriving{c, true}, most)
	if dsv.KindOf(err) == dsv.KindTooMany {
		return dsv.Secret{}, err
	}
	if err != nil {
		return dsv.Secret{}, dsv.Invalid("body", "did not arrive whole")
	}
	if b.Len() > limit {
		b.Wipe()
		c.dropBody()
		return dsv.Secret{}, tooLarge(what, limit, "bytes")
	}
	c.restart()
	if c.route.Guard != Signed {
		if err = c.authenticate(); err == nil {
			err = c.allow()
		}
	}
	if err != nil {
		b.Wipe()
		return dsv.Secret{}, err
	}
	return b, nil
}

// maxDropped bounds what is read and dropped of a body that is too large.
const maxDropped = 16 << 20

// dropBody reads the rest of a body that is too large. Else the
// connection would be closed on it, and clients that send their whole body before
// they read would lose the answer. A client that waits for "100 Continue" sends none.
func (c *call) dropBody() {
	waits := c.r.Header["Expect"] != nil && c.r.ContentLength >= 0
	if !waits {
		_, _ = io.CopyN(io.Discard, arriving{c, false}, maxDropped)
	}
}

// jsonBody reads a body that must be JSON and has size bytes of values at
// most. field is as in decodeObject.
func (c *call) jsonBody(size int, field func(d *decoder, name string) error) error {
	m, err := c.mediaType()
	if err != nil {
		return err
	}
	if m != mediaJSON {
		return unsupported("Content-Type must be application/json")
	}
	b, err := c.readBody(3*size+jsonSlack, "body")
	if err != nil {
		return err
	}
	defer b.Wipe()
	return decodeObject(b.Reveal(), field)
}
