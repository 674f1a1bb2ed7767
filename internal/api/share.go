package api

import (
	"cmp"
	"time"

	"github.com/dsvault/dsv"
)

// errShare refuses a request of a caller that has its whole share.
func errShare(detail string) error {
	return &dsv.Error{Kind: dsv.KindTooMany, Code: dsv.CodeTooMany, Detail: detail, RetryAfter: time.Second}
}

// hold counts n bytes of bodies and of values until the request ends.
func (c *call) hold(n int) error {
	if !c.s.memory.Take(c.caller, int64(n), c.s.mostHeld) {
		return errShare("this token's requests hold too many bytes on this node")
	}
	c.held += int64(n)
	return nil
}

// freeBody is the size in bytes up to which the body of a signed request does not count. It has the share of
// all strangers, who must not keep a revocation out.
const freeBody = 1 << 10

// perByte paces the bodies that one caller sends at the same time, to 16 MB a second together. The first one is not slowed down.
const perByte = 60 * time.Nanosecond

// arriving is a request's body. If it is kept, it counts as it arrives: what is only announced takes nothing.
// A known caller's connection is allowed more bytes with each read; a stranger's is not.
type arriving struct {
	c    *call
	kept bool
}

func (a arriving) Read(b []byte) (int, error) {
	c := a.c
	if g := guestOf(c.r); g != nil && g.served.Load() {
		if g.Allow(maxUnused); g.Moved.Load() > freeBytes {
			time.Sleep(time.Duration(g.Moved.Swap(0)*(c.s.bodies.Of(c.caller)-1)) * perByte)
		}
	}
	n, err := c.r.Body.Read(b[:min(len(b), 16<<10)]) // a body in chunks would fill all of b
	if !a.kept || c.route.Guard == Signed && c.r.ContentLength >= 0 && c.r.ContentLength <= freeBody {
		return n, err
	}
	return n, cmp.Or(c.hold(n), err)
}
