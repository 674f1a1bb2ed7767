package api

import (
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// share divides an amount among callers. No caller may hold more than remains free. So one caller gets
// at most half, two get two thirds together, and something is always left for the next.
type share struct {
	most int64

	mu   sync.Mutex
	used int64
	of   map[string]int64
}

func newShare(most int64) *share { return &share{most: most, of: map[string]int64{}} }

// take reports whether a caller got n more.
func (s *share) take(caller string, n int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of[caller]+n > s.most-s.used {
		return false
	}
	s.used += n
	s.of[caller] += n
	return true
}

// give returns n of what a caller took.
func (s *share) give(caller string, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used -= n
	if s.of[caller] -= n; s.of[caller] == 0 {
		delete(s.of, caller)
	}
}

func (s *share) inUse() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used
}

// errShare refuses a request of a caller that has its whole share.
func errShare(detail string) error {
	return &dsv.Error{Kind: dsv.KindTooMany, Code: dsv.CodeTooMany, Detail: detail, RetryAfter: time.Second}
}

// hold counts n bytes of bodies and of values until the request ends.
func (c *call) hold(n int) error {
	if !c.s.memory.take(c.caller, int64(n)) {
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
	if e := a.c.hold(n); e != nil {
		return n, e
	}
	return n, err
}
