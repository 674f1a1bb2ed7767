package api

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/dsvault/dsv"
)

const (
	// maxUnchargedBody is the size up to which the body of a signed request is not charged to the memory quota. Signed
	// requests share one quota with all unauthenticated clients, who must not be able to block a revocation by using it
	// up.
	maxUnchargedBody = 1 << 10

	// pacePerByte limits the concurrent bodies of one caller to 16 MB a second in total. A single body is not slowed.
	pacePerByte = 60 * time.Nanosecond

	// maxRead bounds one read of a body. A body in tiny chunks would otherwise fill a large buffer unpaced.
	maxRead = 16 << 10

	// A body is large once more than smallBody bytes of it have arrived. So a length that is only announced takes no
	// room from other requests.
	smallBody = 32 << 10

	// maxDiscarded bounds what is read and discarded of a body that is refused.
	maxDiscarded = 16 << 20
)

// TooLarge returns the error for a field that exceeds a limit.
func TooLarge(field string, limit int, unit string) error {
	detail := fmt.Sprintf("is larger than %d %s", limit, unit)
	return &dsv.Error{Kind: dsv.KindTooLarge, Code: dsv.CodeTooLarge, Field: field, Detail: detail}
}

// ReadBody returns the whole body, which the caller must wipe. It refuses a body of more than limit bytes with an error
// that names field. Public routes must not call it.
//
// The body may have arrived slowly, so ReadBody then renews the request's deadline, and authenticates and authorizes
// its token again.
func (c *Call) ReadBody(limit int, field string) (dsv.Secret, error) {
	body, err := c.readBody(limit, field)
	if dsv.KindOf(err) == dsv.KindTooMany {
		c.memory.release()
		c.drainBody()
	}
	return body, err
}

func (c *Call) readBody(limit int, field string) (dsv.Secret, error) {
	bodies := &c.server.quotas.bodies
	bodies.Take(c.memory.caller, 1, math.MaxInt64)
	defer bodies.Release(c.memory.caller, 1)

	if c.R.ContentLength > int64(limit) {
		c.discardBody()
		return dsv.Secret{}, TooLarge(field, limit, "bytes")
	}
	maxLength := limit + 1
	if c.R.ContentLength >= 0 {
		maxLength = int(c.R.ContentLength)
	}
	uncharged := c.Route.Guard == Signed && c.R.ContentLength >= 0 && c.R.ContentLength <= maxUnchargedBody
	body, err := dsv.ReadSecret(&bodyReader{call: c, charged: !uncharged, length: int64(maxLength)}, maxLength)
	switch {
	case dsv.KindOf(err) == dsv.KindTooMany:
		return dsv.Secret{}, err
	case err != nil:
		return dsv.Secret{}, dsv.Invalid("body", "did not arrive completely")
	case body.Len() > limit:
		body.Wipe()
		c.discardBody()
		return dsv.Secret{}, TooLarge(field, limit, "bytes")
	}
	c.renewDeadline()
	if err := c.reauthorize(); err != nil {
		body.Wipe()
		return dsv.Secret{}, err
	}
	return body, nil
}

func (c *Call) reauthorize() error {
	if c.Route.Guard == Signed {
		return nil
	}
	if err := c.Authenticate(); err != nil {
		return err
	}
	return c.authorize()
}

// discardBody reads the rest of a body that is too large. Otherwise net/http would close the connection with data
// unread, and a client that sends its whole body before it reads would lose the response.
func (c *Call) discardBody() {
	if !c.awaitsContinue() {
		_, _ = io.CopyN(io.Discard, &bodyReader{call: c}, maxDiscarded)
	}
}

// awaitsContinue reports whether the client sends its body only once the node begins to read it.
func (c *Call) awaitsContinue() bool { return c.R.Header["Expect"] != nil && c.R.ContentLength >= 0 }

// drainBody discards the body of a request that is refused for overload, so that the client gets the response at once
// and keeps its connection. A body in chunks is costly to read, so only that one is paced.
func (c *Call) drainBody() {
	conn, ok := connOf(c.R)
	if !ok || c.Session == nil {
		return
	}
	conn.authenticated.Store(true)
	var body io.Reader = &bodyReader{call: c}
	if c.R.ContentLength >= 0 {
		conn.Allow(readAllowance + min(2*c.R.ContentLength, maxDiscarded)) // TLS adds bytes of its own.
		body = c.R.Body
	}
	_, _ = io.CopyN(io.Discard, body, maxDiscarded)
}

// bodyReader reads a request's body within the caller's limits.
type bodyReader struct {
	call    *Call
	charged bool  // bytes are charged as they arrive, so a length that is only announced costs nothing
	length  int64 // the most that the body can have
	read    int64
}

func (r *bodyReader) Read(b []byte) (int, error) {
	r.pace()
	n, err := r.call.R.Body.Read(b[:min(len(b), maxRead)])
	if !r.charged {
		return n, err
	}
	r.read += int64(n)
	if account := &r.call.memory; r.read > smallBody && account.upload == 0 && r.call.Session != nil {
		if refused := account.reserveUpload(r.length); refused != nil {
			return n, refused
		}
	}
	return n, cmp.Or(r.call.ChargeMemory(n), err)
}

// pace renews the read allowance of an authenticated connection, and sleeps if the caller is sending other bodies at
// the same time. An unauthenticated connection keeps the allowance that it got when the request began.
func (r *bodyReader) pace() {
	conn, ok := connOf(r.call.R)
	if !ok || !conn.authenticated.Load() {
		return
	}
	conn.Allow(readAllowance)
	if conn.Transferred.Load() > freeBytes {
		others := r.call.server.quotas.bodies.Of(r.call.memory.caller) - 1
		time.Sleep(time.Duration(conn.Transferred.Swap(0)*others) * pacePerByte)
	}
}
