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

// arriving is a request's body, which counts as it arrives: what is only announced takes nothing.
type arriving struct{ c *call }

func (a arriving) Read(b []byte) (int, error) {
	n, err := usedBody{a.c.r}.Read(b)
	if a.c.route.Guard == Signed && a.c.r.ContentLength >= 0 && a.c.r.ContentLength <= freeBody {
		return n, err
	}
	return n, cmp.Or(a.c.hold(n), err)
}
