package request

import (
	"cmp"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
)

// Errors of requests about tokens.
var (
	// ErrNoToken is not KindUnauthenticated, or the client would take its own token to be refused.
	ErrNoToken = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no such token: it has expired, was revoked, or is mistyped")
	// ErrTokenRef refuses a dsv.TokenRef.
	ErrTokenRef = dsv.Invalid("token", "or else accessor must be given, and not both")
)

// ChildEnd returns the fixed end of a child that is made now. parentEnd is 0 for a parent that never expires.
func ChildEnd(life time.Duration, parentEnd int64) int64 {
	end := time.Now().Add(min(cmp.Or(life, auth.DefaultTTL), auth.MaxTTL)).UnixMicro()
	return min(end, cmp.Or(parentEnd, end))
}
