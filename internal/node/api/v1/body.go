package v1

import (
	"mime"
	"slices"

	"github.com/dsvault/dsv"
)

// jsonSlack is how many bytes a JSON body may have beyond three times the size of its values. The factor of three
// covers base64, which takes 4/3, and usually covers text with escapes.
const jsonSlack = 64 << 10

// The media types of requests and responses.
const (
	mediaJSON   = "application/json"
	mediaBytes  = "application/octet-stream"
	mediaEvents = "text/event-stream"
)

// mediaType returns mediaJSON or mediaBytes, and refuses every other Content-Type.
func (c call) mediaType() (string, error) {
	encoding := c.R.Header["Content-Encoding"]
	if len(encoding) > 0 && encoding[0] != "identity" {
		return "", unsupported("Content-Encoding must be absent")
	}
	media, params, err := mime.ParseMediaType(c.R.Header.Get("Content-Type"))
	isJSON := media == mediaJSON && slices.Contains([]string{"", "utf-8", "UTF-8"}, params["charset"])
	if err == nil && (media == mediaBytes || isJSON) {
		return media, nil
	}
	return "", unsupported("Content-Type must be application/json (UTF-8), " +
		"or application/octet-stream where the body is a value")
}

// hasRawBody reports whether the body is a value or a file itself. Any other body goes to jsonBody.
func (c call) hasRawBody() bool {
	media, _ := c.mediaType()
	return media == mediaBytes
}

func unsupported(detail string) error {
	return dsv.E(dsv.KindUnsupportedMedia, dsv.CodeUnsupportedMedia, detail)
}

// jsonBody reads a body that must be a JSON object with at most size bytes of values. field is as in
// decodeObject.
func (c call) jsonBody(size int, field func(d *decoder, name string) error) error {
	media, err := c.mediaType()
	if err != nil {
		return err
	}
	if media != mediaJSON {
		return unsupported("Content-Type must be application/json")
	}
	body, err := c.ReadBody(3*size+jsonSlack, "body")
	if err != nil {
		return err
	}
	defer body.Wipe()
	return decodeObject(body.Reveal(), field)
}
